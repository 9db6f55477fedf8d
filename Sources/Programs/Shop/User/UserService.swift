import ApusApp
import ApusSecurity
import ApusText

struct UserService: Sendable {
    /// In grapheme clusters, so a family emoji counts as one.
    static let nameLength = 1...100
    static let passwordLength = 8...128
    /// The maximum UTF-8 size of a name or a password, because a character may have any number of combining marks.
    static let maxBytes = 8192

    let store: UserStore
    let hasher: PasswordHasher
    let clock: WallClock
    /// The settings of the auth service, whose login limits apply here too.
    var authTunables = SettingValues.defaults
    private let logins = LoginGuard()

    /// - Throws: `Problem`: 422 naming the fields, 409 `email-taken`, 503.
    func create(_ request: UserAPI.CreateRequest) async throws -> Account {
        var errors = FieldErrors()
        let name = request.name.plain.trimmed
        errors.check(name, "name", length: Self.nameLength, maxBytes: Self.maxBytes)
        errors.check(name == name.withoutControls, "name", "must not contain control characters")
        var email: EmailAddress?
        do { email = try EmailAddress(validating: request.email) } catch { errors.check(false, "email", error.detail) }
        errors.check(request.password.plain, "password", length: Self.passwordLength, maxBytes: Self.maxBytes)
        guard let email, errors.isEmpty else { throw errors.problem }
        // This early check only saves the expensive hash; the unique constraint decides.
        guard try await store.account(email: email.text) == nil else { throw Self.emailTaken }
        let hash = try await hashing { try await hasher.hash(request.password) }
        let user = Account(
            id: Identifiers.next(at: clock), name: name, email: email.text, encodedHash: hash.encoded,
            createdAt: clock.milliseconds)
        guard try await store.insert(user) else { throw Self.emailTaken }
        return user
    }

    /// Checks an address and a password. It takes the same time whether there is such a user or not.
    ///
    /// - Throws: `Problem` 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func logIn(_ request: UserAPI.VerifyRequest) async throws -> CredentialVersion {
        guard let email = EmailAddress(request.email)?.text,
            let version = try await check(request.password, of: store.account(email: email), email: email)
        else { throw Problem.invalidCredentials }
        return version
    }

    /// Checks a password within the login limits, and returns nil if it is wrong.
    func check(_ password: String, of account: Account?, email: String) async throws -> CredentialVersion? {
        guard password.utf8.count <= Self.maxBytes else { return nil }
        let version: Int64 = account?.state.passwordVersion ?? 0
        return try await logins.attempt(email, passwordVersion: version, tunables: authTunables) {
            let hash: PasswordHash? = account?.passwordHash
            let isRight: Bool = try await hashing { try await hasher.verify(password, against: hash) }
            guard let account, let hash, isRight else { return nil }
            // If the hasher is overloaded, a later login renews the hash.
            if hasher.isOutdated(hash), let newer = try? await hasher.hash(password) {
                try await store.replacePasswordHash(of: account.id, from: hash, to: newer)
            }
            return account.credentials
        }
    }

    func hashing<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch is PasswordHasher.Overloaded {
            throw Problem.unavailable(
                "Too many passwords are being checked at the moment.", policy: "password-lanes", retryAfter: .seconds(1)
            )
        }
    }

    private static let emailTaken = Problem(
        "email-taken", status: 409, title: "Email Taken", detail: "An account with this e-mail address already exists.",
        extensions: ["field": "email"])
}
