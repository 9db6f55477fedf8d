import ApusRPC

/// What the auth service calls of the user service.
enum UserRPC {
    /// Answers with the user's ID.
    static let verify = RPCMethod<UserAPI.VerifyRequest, String>("shop.Users.Verify", .idempotent)

    static func serving(_ users: UserService) -> RPCService {
        RPCService("shop.Users") { $0.on(verify) { try await users.verify($0) } }
    }
}
