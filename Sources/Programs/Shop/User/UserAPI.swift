import ApusApp
import ApusSecurity

enum UserAPI {
    struct CreateRequest: Codable, Sendable {
        let name: String
        let email: String
        let password: String
    }

    struct Lookup: Codable, Sendable {
        let id: String
    }

    struct UserResponse: Codable, Hashable, Sendable {
        let id: String
        let name: String
        let email: String
        let createdAt: String
        /// True for a merchant, and otherwise absent.
        let merchant: Bool?

        enum CodingKeys: String, CodingKey {
            case id
            case name
            case email
            case createdAt = "created_at"
            case merchant
        }

        init(_ user: Account) {
            id = user.id
            name = user.name
            email = user.email
            createdAt = WallClock.text(milliseconds: user.createdAt)
            merchant = user.state.isMerchant ? true : nil
        }
    }

    struct ChangePasswordRequest: Codable, Sendable {
        let id: String
        let currentPassword: String
        let newPassword: String

        enum CodingKeys: String, CodingKey {
            case id
            case currentPassword = "current_password"
            case newPassword = "new_password"
        }
    }

    struct DeleteRequest: Codable, Sendable {
        let password: String
    }

    struct ResetRequest: Codable, Sendable {
        let email: String
    }

    struct CheckResetRequest: Codable, Sendable {
        let token: String
    }

    struct ConfirmResetRequest: Codable, Sendable {
        let token: String
        let newPassword: String

        enum CodingKeys: String, CodingKey {
            case token
            case newPassword = "new_password"
        }
    }

    struct VerifyRequest: Codable, Sendable {
        let email: String
        let password: String
    }
}
