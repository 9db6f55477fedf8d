import ApusApp
import ApusRPC

/// What the auth and mail services call of the user service.
enum UserRPC {
    /// Answers with the user's ID.
    static let verify = RPCMethod<UserAPI.VerifyRequest, String>("shop.Users.Verify", .idempotent)
    /// Takes the user's ID.
    static let find = RPCMethod<String, Found>("shop.Users.Find", .safe)

    /// Takes at most `maxIDs` IDs, and returns those of the users that exist.
    static let findAll: RPCMethod<[String], [UserAPI.UserResponse]> = RPCMethod("shop.Users.FindAll", .safe)
    /// The response stays below 1 MiB even with the longest names.
    static let maxIDs: Int = 100

    struct Found: Codable, Sendable {
        /// Nil rather than a 404, which could also mean that the instance lacks the method.
        let user: UserAPI.UserResponse?
    }

    static func serving(_ users: UserService) -> RPCService {
        RPCService("shop.Users") { service in
            service.on(verify) { try await users.verify($0) }
            service.on(find) { Found(user: try await users.user(id: $0).map(UserAPI.UserResponse.init)) }
            service.on(findAll) { ids in
                guard ids.count <= maxIDs else {
                    throw FieldErrors.fail("ids", "must be at most \(maxIDs) identifiers")
                }
                return try await users.store.users(ids: ids.filter(Identifiers.isRecordID)).map(
                    UserAPI.UserResponse.init)
            }
        }
    }
}
