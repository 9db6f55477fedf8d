import ApusApp

enum UserRPC {
    /// Checks a password, and returns its user and version.
    static let logIn: RPCMethod<UserAPI.VerifyRequest, CredentialVersion> = RPCMethod("shop.Users.LogIn", .idempotent)
    /// Takes a normalized e-mail address, and returns the version of its password, which is 0 for an unknown address.
    static let passwordVersion: RPCMethod<String, Int64> = RPCMethod("shop.Users.PasswordVersion", .safe)
    /// The `logIn` of earlier releases, which returns only the user's ID.
    static let verify = RPCMethod<UserAPI.VerifyRequest, String>("shop.Users.Verify", .idempotent)
    /// Takes the user's ID.
    static let find = RPCMethod<String, Found>("shop.Users.Find", .safe)
    /// Takes an e-mail address as somebody has typed it.
    static let findByEmail: RPCMethod<String, Found> = RPCMethod("shop.Users.FindByEmail", .safe)

    /// Takes at most `maxIDs` IDs, and returns those of the users that exist.
    static let findAll: RPCMethod<[String], [UserAPI.UserResponse]> = RPCMethod("shop.Users.FindAll", .safe)
    /// Takes at most `maxIDs` IDs, and returns those of deleted users.
    static let deleted: RPCMethod<[String], [String]> = RPCMethod("shop.Users.Deleted", .safe)
    /// The response stays below 1 MiB even with the longest names.
    static let maxIDs: Int = 100

    struct Found: Codable, Sendable {
        /// Nil rather than a 404, which could also mean that the instance lacks the method.
        let user: UserAPI.UserResponse?
    }

    static func serve(_ users: UserService, in app: ComponentContext) {
        app.serve(logIn) { try await users.logIn($0) }
        app.serve(passwordVersion) { try await users.store.account(email: $0)?.state.passwordVersion ?? 0 }
        app.serve(findByEmail) { typed in
            guard let email = EmailAddress(typed) else { return Found(user: nil) }
            return Found(user: try await users.store.account(email: email.text).map(UserAPI.UserResponse.init))
        }
        app.serve(verify) { try await users.verify($0) }
        app.serve(find) { Found(user: try await users.store.user(id: $0).map(UserAPI.UserResponse.init)) }
        app.serve(findAll) { try await users.store.users(ids: validIDs($0)).map(UserAPI.UserResponse.init) }
        app.serve(deleted) {
            try await users.store.accounts(ids: validIDs($0)).filter(\.state.isDeleted).map(\.id)
        }
    }

    private static func validIDs(_ ids: [String]) throws -> [String] {
        guard ids.count <= maxIDs else { throw FieldErrors.fail("ids", "must be at most \(maxIDs) identifiers") }
        return ids.filter(Identifiers.isRecordID)
    }
}
