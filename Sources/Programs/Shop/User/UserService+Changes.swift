import ApusApp
import ApusSecurity
import ApusText

/// Each change returns the new version of the credentials. A job ends the sessions of earlier versions.
extension UserService {
    static let accountGone: Problem = .notFound("This account no longer exists.")
    private static let invalidResetToken = Problem(
        "invalid-reset-token", status: 422, title: "Invalid Reset Token",
        detail: "This link is invalid, has expired or was already used. Ask for a new one.",
        extensions: ["field": "token"])

    /// - Throws: `Problem`: 403 `wrong-password`, 404, 409, 422, 429 `too-many-failed-logins`, 503.
    func changePassword(of id: String, _ request: UserAPI.ChangePasswordRequest, keeping sessionID: String?)
        async throws -> CredentialVersion
    {
        try Self.validate(newPassword: request.newPassword)
        let account: Account = try await confirm(request.currentPassword, of: id, field: "current_password")
        let hash: PasswordHash = try await hashing { try await hasher.hash(request.newPassword) }
        return try await change(account) { $0.setPassword(hash.encoded, keeping: sessionID, now: $1) }
    }

    /// - Throws: the errors of `changePassword`.
    func delete(_ id: String, password: String) async throws -> CredentialVersion {
        try await change(confirm(password, of: id, field: "password")) { $0.delete(now: $1) }
    }

    /// Returns the account whose password the token can reset now. The token stays valid.
    ///
    /// - Throws: `Problem` 422 `invalid-reset-token`.
    func account(resetToken typed: String) async throws -> Account {
        guard let token = ResetToken(typed: typed),
            let account = try await store.accounts(ids: [token.userID]).first,
            account.acceptsReset(token: token.text, now: clock.milliseconds)
        else { throw Self.invalidResetToken }
        return account
    }

    /// - Throws: `Problem`: 422 `invalid-reset-token` or `invalid-fields`, 503.
    func reset(_ request: UserAPI.ConfirmResetRequest) async throws -> CredentialVersion {
        let account: Account = try await account(resetToken: request.token)
        try Self.validate(newPassword: request.newPassword)
        let hash: PasswordHash = try await hashing { try await hasher.hash(request.newPassword) }
        return try await change(account, conflict: Self.invalidResetToken) {
            $0.setPassword(hash.encoded, keeping: nil, now: $1)
        }
    }

    private static func validate(newPassword: String) throws {
        var errors = FieldErrors()
        errors.check(newPassword.plain, "new_password", length: passwordLength, maxBytes: maxBytes)
        try errors.throwIfAny()
    }

    /// Returns the account if the password is right. A wrong one counts as a failed login.
    private func confirm(_ password: String, of id: String, field: String) async throws -> Account {
        guard let account = try await store.user(id: id) else { throw Self.accountGone }
        guard try await check(password, of: account, email: account.email) != nil else {
            // A 401 would tell the client that its token is invalid.
            throw Problem(
                "wrong-password", status: 403, title: "Wrong Password", detail: "The password is wrong.",
                extensions: ["field": .string(field)])
        }
        return account
    }

    /// Applies a change, unless the password or link that allowed it was replaced after `seen` was read.
    private func change(
        _ seen: Account, conflict: Problem = .conflict("Another request has just changed this account."),
        _ body: @escaping @Sendable (inout Account, _ now: Int64) -> Void
    ) async throws -> CredentialVersion {
        let now: Int64 = clock.milliseconds
        let changed: Account? = try await store.update(seen.id) { account in
            guard account.state.passwordVersion == seen.state.passwordVersion else { throw conflict }
            body(&account, now)
        }
        guard let changed else { throw conflict }
        return changed.credentials
    }
}
