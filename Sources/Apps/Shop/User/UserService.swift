import ApusApp
import ApusRPC
import ApusResilience
import ApusSQL
import ApusSecurity
import ApusText

/// Accounts: who somebody is, and whether a password is theirs.
struct UserService: Sendable {
    static var migrations: [SQLMigration] { UserStore.migrations }

    /// In characters as a person counts them: a family emoji is one.
    static let nameLength = 1...100
    static let passwordLength = 8...128
    /// A name or a password in UTF-8, at most: a character may have any number of marks.
    static let maxBytes = 8192

    let store: UserStore
    let hasher: PasswordHasher
    let clock: WallClock
    /// The settings of the auth service, whose login limits apply here too.
    var authTunables = SettingValues.defaults
    private let logins = LoginGuard()

    init(database: any SQLDatabase, tunables: SettingValues = .defaults, clock: WallClock = .system) {
        self.init(database: database, hasher: PasswordHasher { UserTunable.passwordCost(tunables) }, clock: clock)
    }

    init(database: any SQLDatabase, hasher: PasswordHasher, clock: WallClock) {
        store = UserStore(database: database)
        self.hasher = hasher
        self.clock = clock
    }

    /// - Throws: `Problem`: 422 naming the fields, 409 `email-taken`, 503.
    func create(_ request: UserAPI.CreateRequest) async throws -> User {
        var errors = FieldErrors()
        let name = request.name.plain.trimmed
        errors.check(
            Self.isText(name, of: Self.nameLength) && !name.hasControlCharacters, "name",
            "must have 1 to 100 characters and no control characters")
        let email = EmailAddress(request.email)
        errors.check(email != nil, "email", "must be an e-mail address of at most 254 characters")
        errors.check(
            Self.isText(request.password.plain, of: Self.passwordLength), "password", "must have 8 to 128 characters")
        try errors.throwIfAny()
        guard let email else { throw errors.problem }
        // Before the costly hash; the database decides.
        guard try await !store.exists(email: email.text) else { throw Self.emailTaken }
        let hash = try await hashing { try await hasher.hash(request.password) }
        let user = User(
            id: Identifiers.next(at: clock), name: name, email: email.text, createdAt: clock.milliseconds)
        guard try await store.insert(user, passwordHash: hash) else { throw Self.emailTaken }
        return user
    }

    func user(id: String) async throws -> User? {
        try await store.user(id: id)
    }

    /// The user whose address and password these are. Takes the same time whether there is such a user or not.
    ///
    /// - Throws: `Problem` 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func verify(_ request: UserAPI.VerifyRequest) async throws -> String {
        guard let email = EmailAddress(request.email), request.password.utf8.count <= Self.maxBytes else {
            throw Problem.invalidCredentials
        }
        return try await logins.user(with: email, tunables: authTunables) { try await user(email, request.password) }
    }

    private func user(_ email: EmailAddress, _ password: String) async throws -> String? {
        let credentials = try await store.credentials(email: email.text)
        let hash = credentials?.passwordHash
        let isRight = try await hashing { try await hasher.verify(password, against: hash) }
        guard let credentials, let hash, isRight else { return nil }
        if hasher.isOutdated(hash) {
            // The login is right either way; a lane that is full now will be free at a later one.
            if let newer = try? await hasher.hash(password) {
                try await store.replacePasswordHash(of: credentials.userID, from: hash, to: newer)
            }
        }
        return credentials.userID
    }

    private static func isText(_ text: String, of length: ClosedRange<Int>) -> Bool {
        text.utf8.count <= maxBytes && length.contains(text.count)
    }

    private func hashing<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch is PasswordHasher.Overloaded {
            throw Problem.busy(
                "Too many passwords are being checked at the moment.", policy: "password-lanes", retryAfterSeconds: 1)
        }
    }

    private static var emailTaken: Problem {
        Problem(
            "email-taken", status: 409, title: "Email Taken",
            detail: "An account with this e-mail address already exists.",
            extensions: ["field": "email"])
    }
}

extension String {
    /// Whether it holds a character that moves a cursor instead of showing something.
    var hasControlCharacters: Bool {
        unicodeScalars.contains { $0.properties.generalCategory == .control }
    }
}
