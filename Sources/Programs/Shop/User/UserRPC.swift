import ApusApp

enum UserRPC {
    // MARK: For buyers

    static let create: RPCMethod<UserAPI.CreateRequest, Reply<UserAPI.UserResponse>> = RPCMethod(
        "shop.Users.Create", rest: "POST /users", status: .created, responseHeaders: ["Location"])
    static let show: RPCMethod<UserAPI.Lookup, Reply<UserAPI.UserResponse>> = RPCMethod(
        "shop.Users.Show", .safe, rest: "GET /users/{id}", responseHeaders: ["Cache-Control"])
    static let changePassword: RPCMethod<UserAPI.ChangePasswordRequest, NoContent> = RPCMethod(
        "shop.Users.ChangePassword", rest: "POST /users/{id}/password")
    static let requestReset: RPCMethod<UserAPI.ResetRequest, NoContent> = RPCMethod(
        "shop.Users.RequestReset", rest: "POST /users/password-resets", status: .accepted)
    static let checkReset: RPCMethod<UserAPI.CheckResetRequest, NoContent> = RPCMethod(
        "shop.Users.CheckReset", .safe, rest: "POST /users/password-resets/check")
    static let confirmReset: RPCMethod<UserAPI.ConfirmResetRequest, NoContent> = RPCMethod(
        "shop.Users.ConfirmReset", rest: "POST /users/password-resets/confirm")

    // MARK: For peers

    /// Deletes the caller's account.
    static let delete: RPCMethod<UserAPI.DeleteRequest, NoContent> = RPCMethod("shop.Users.Delete")
    /// Checks a password, and returns its user and version.
    static let logIn: RPCMethod<UserAPI.VerifyRequest, CredentialVersion> = RPCMethod("shop.Users.LogIn", .idempotent)
    /// Takes a normalized e-mail address, and returns the version of its password, which is 0 for an unknown address.
    static let passwordVersion: RPCMethod<String, Int64> = RPCMethod("shop.Users.PasswordVersion", .safe)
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
        /// Nil for an unknown user.
        let user: UserAPI.UserResponse?
    }
}
