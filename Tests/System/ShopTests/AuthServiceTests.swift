import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusSecurity
@testable import shop

@Suite struct AuthServiceTests {
    struct Issuer {
        let sessions: SessionIssuer
        let passwords: PasswordLogin

        func login(_ request: UserAPI.VerifyRequest) async throws -> SessionTokens {
            try await sessions.begin(with: passwords.check(request.email, request.password))
        }
    }

    var clock = MovableClock()
    let time = ManualTime()
    let store = EmbeddedStore()

    static let login = UserAPI.VerifyRequest(email: "ada@example.org", password: "correct horse")

    func service(database: SQLiteDatabase? = nil) async throws -> Issuer {
        let database = try await database.asyncOr { try await Fixtures.database(AuthStore.migrations) }
        let users = PeerStub().on(UserRPC.passwordVersion) { _ in 0 }.on(UserRPC.logIn) { request in
            guard request.password == "correct horse" else { throw Problem.invalidCredentials }
            return CredentialVersion(userID: "user-1")
        }
        return Issuer(
            sessions: SessionIssuer(database: database, revocations: store, settings: .shop, clock: clock.clock),
            passwords: PasswordLogin(users: users.peer, logins: LoginGuard(time: time.source), tunables: .defaults))
    }

    func verifier(_ service: Issuer) throws -> LoginVerifier {
        try .ofShop(store: store, clock: clock.clock, time: time.source) { try await service.sessions.acceptedKeys() }
    }

    static func problem(_ body: () async throws -> Void) async throws -> Problem {
        try await #require(throws: Problem.self) { try await body() }
    }

    @Test func `an access token expires`() async throws {
        let service = try await service()
        let token = try await service.login(Self.login).accessToken
        clock.advance(seconds: 899)
        _ = try await verifier(service).caller(for: token)
        clock.advance(seconds: 1)
        let problem = try await Self.problem { _ = try await verifier(service).caller(for: token) }
        #expect(problem.status == 401)
        #expect(problem.detail?.contains("expired") == true)
        #expect(problem.headers["WWW-Authenticate"]?.contains("invalid_token") == true)
    }

    @Test(arguments: [0, 1, 999]) func `a token does not expire before the time in the response`(late: Int64)
        async throws
    {
        var suite = AuthServiceTests()
        suite.clock = MovableClock(milliseconds: 1_700_000_000_000 + late)
        let service = try await suite.service()
        let tokens = try await service.login(Self.login)
        let claims = try JWTClaims(JSONWebToken(tokens.accessToken).payload)
        #expect(claims.expiresAt * 1000 >= suite.clock.milliseconds + tokens.expiresIn * 1000)
    }

    @Test func `at most one of two concurrent uses of a refresh token succeeds`() async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        async let one = try? service.sessions.refresh(tokens.refreshToken)
        async let two = try? service.sessions.refresh(tokens.refreshToken)
        let outcomes = await [one, two]
        #expect(outcomes.count { $0 != nil } == 1)
        // The token was used twice, so the tokens of the first caller are revoked too.
        for case let winner? in outcomes {
            _ = try await Self.problem { _ = try await service.sessions.refresh(winner.refreshToken) }
        }
    }

    @Test func `a refresh token expires, and using it extends the session`() async throws {
        let service = try await service()
        let first = try await service.login(Self.login)
        clock.advance(seconds: 29 * 86_400)
        let second = try await service.sessions.refresh(first.refreshToken)
        clock.advance(seconds: 30 * 86_400)
        let problem = try await Self.problem { _ = try await service.sessions.refresh(second.refreshToken) }
        #expect(problem.detail?.contains("expired") == true)
        for token in ["", "nonsense", String(repeating: "x", count: 5000)] {
            #expect(try await Self.problem { _ = try await service.sessions.refresh(token) }.status == 401)
        }
    }

    @Test func `a logout immediately ends its session everywhere, and no other`() async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let other = try await service.login(Self.login)
        let verifier = try verifier(service)
        let caller = try await verifier.caller(for: tokens.accessToken)
        try await service.sessions.logout(caller, refreshToken: nil)
        #expect(try await Self.problem { _ = try await verifier.caller(for: tokens.accessToken) }.status == 401)
        #expect(
            try await Self.problem { _ = try await service.sessions.refresh(tokens.refreshToken) }.status
                == 401)
        _ = try await verifier.caller(for: other.accessToken)
        try await service.sessions.logout(caller, refreshToken: other.refreshToken)
        #expect(try await Self.problem { _ = try await verifier.caller(for: other.accessToken) }.status == 401)
    }

    @Test func `a revocation that could not be published is published later`() async throws {
        let database = try await Fixtures.database(AuthStore.migrations)
        let service = try await service(database: database)
        let token = try await service.login(Self.login).accessToken
        let caller = try await verifier(service).caller(for: token)
        let dead = EmbeddedStore()
        await dead.close()
        let partitioned = SessionIssuer(database: database, revocations: dead, settings: .shop, clock: clock.clock)
        let problem = try await Self.problem { try await partitioned.logout(caller, refreshToken: nil) }
        #expect(problem.status == 503)
        _ = try await verifier(service).caller(for: token)
        try await service.sessions.publishRevocations()
        #expect(try await Self.problem { _ = try await verifier(service).caller(for: token) }.status == 401)
        #expect(try await service.sessions.store.unpublishedRevocations(limit: 10).isEmpty)
        try await service.sessions.store.forgetPublications(now: clock.milliseconds)
        #expect(try await service.sessions.store.unpublishedRevocations(limit: 10).count == 1)
    }

    /// Returns the seconds for which the store keeps the revocation of a session, or 0 if there is none.
    func revokedSeconds(of sessionID: String) async throws -> Int64 {
        let entry = try await store.get(SessionSettings.shop.revocationPrefix + Bytes(sessionID))
        return entry.flatMap { store.snapshot.lease($0.lease) }?.grantedTTLSeconds ?? 0
    }

    @Test(arguments: [600, 3600, 86_400])
    func `a session that ends while the clock is ahead stays ended`(lead: Int64) async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let sessionID = try #require(try await verifier(service).caller(for: tokens.accessToken).sessionID)
        clock.advance(seconds: lead)
        try await service.sessions.end(sessionID: sessionID)
        clock.advance(seconds: -lead)
        #expect(try await revokedSeconds(of: sessionID) >= tokens.expiresIn)
        let problem = try await Self.problem { _ = try await verifier(service).caller(for: tokens.accessToken) }
        #expect(problem.status == 401)
    }

    @Test(arguments: [1, 180], [false, true])
    func `a revocation outlasts a token after the clock is set back`(steps: Int64, hasLapsed: Bool) async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let sessionID = try #require(try await verifier(service).caller(for: tokens.accessToken).sessionID)
        let publisher = service.sessions.maintenance(time: time.source, logger: Logger(label: "test"))[0]
        let publishing = Task { try await publisher.run() }
        defer { publishing.cancel() }
        try await eventually { time.sleeperCount == 1 }
        func moveClock(by seconds: Int64) async throws {
            clock.advance(seconds: seconds + 1)
            time.advance(by: .seconds(1))
            try await eventually { time.sleeperCount == 1 }
        }

        try await service.sessions.end(sessionID: sessionID)
        let revision = store.revision
        try await moveClock(by: hasLapsed ? 86_400 : 0)
        #expect(store.revision == revision)
        if hasLapsed { _ = try await store.delete(SessionSettings.shop.revocationPrefix + Bytes(sessionID)) }
        for _ in 0..<steps { try await moveClock(by: -(hasLapsed ? 90_000 : 3600) / steps) }
        #expect(try await revokedSeconds(of: sessionID) >= 3600 + tokens.expiresIn - steps)
    }

    @Test func `guessing is throttled, and the right password is accepted after the backoff`() async throws {
        let service = try await service()
        let wrong = UserAPI.VerifyRequest(email: "ada@example.org", password: "wrong horse")
        for _ in 0..<5 { #expect(try await Self.problem { _ = try await service.login(wrong) }.status == 401) }
        let blocked = try await Self.problem { _ = try await service.login(Self.login) }
        #expect(blocked.status == 429)
        #expect(blocked.retryAfter == .seconds(1))
        time.advance(by: .seconds(1))
        _ = try await service.login(Self.login)
        _ = try await Self.problem { _ = try await service.login(wrong) }
        _ = try await service.login(Self.login)
    }

    @Test func `a user has a bounded number of sessions`() async throws {
        let service = try await service()
        let first = try await service.login(Self.login)
        for _ in 0..<AuthStore.maxSessions {
            clock.advance(seconds: 1)
            _ = try await service.login(Self.login)
        }
        #expect(
            try await Self.problem { _ = try await service.sessions.refresh(first.refreshToken) }.status
                == 401)
        #expect(try await service.sessions.store.unpublishedRevocations(limit: 10).count == 1)
    }

    @Test func `expired sessions are deleted`() async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        clock.advance(seconds: 31 * 86_400)
        try await service.sessions.purge()
        #expect(
            try await Self.problem { _ = try await service.sessions.refresh(tokens.refreshToken) }.detail?
                .contains("unknown") == true)
    }

    @Test func `a refresh remembers a bounded number of used tokens`() async throws {
        let service = try await service()
        var tokens = try await service.login(Self.login)
        for _ in 0..<AuthStore.maxUsedTokens + 20 {
            tokens = try await service.sessions.refresh(tokens.refreshToken)
        }
        let count: Int64? = try await service.sessions.store.database.read { connection in
            try connection.queryValue("SELECT COUNT(*) FROM refresh_tokens")
        }
        #expect(count == Int64(AuthStore.maxUsedTokens + 1))
    }
}

@Suite struct LoginThrottleTests {
    @Test func `the backoff doubles up to its limit and resets after a while`() {
        var throttle = LoginThrottle()
        let limits = LoginThrottle.Limits()
        var now = MonotonicTime.zero + .seconds(5)
        for _ in 0..<5 { #expect(throttle.begin("a", limits: limits, at: now) == nil) }
        for pause in [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300] {
            #expect(throttle.begin("a", limits: limits, at: now) == .seconds(pause))
            now = now + .seconds(pause)
            #expect(throttle.begin("a", limits: limits, at: now) == nil)
        }
        #expect(throttle.begin("b", limits: limits, at: now) == nil)
        now = now + .seconds(900)
        for _ in 0..<5 { #expect(throttle.begin("a", limits: limits, at: now) == nil) }
        #expect(throttle.begin("a", limits: limits, at: now) != nil)
    }

    @Test func `concurrent attempts get no more guesses than sequential ones`() {
        var throttle = LoginThrottle()
        let begun = (0..<100).count { _ in throttle.begin("a", limits: .init(), at: .zero + .seconds(1)) == nil }
        #expect(begun == 5)
    }

    @Test func `an attempt without a result is not counted`() {
        var throttle = LoginThrottle()
        let now = MonotonicTime.zero + .seconds(1)
        for _ in 0..<50 {
            #expect(throttle.begin("a", limits: .init(), at: now) == nil)
            throttle.abandon("a")
        }
        #expect(throttle.accountCount == 0)
    }

    @Test func `memory is bounded, and the latest failures are kept`() {
        var throttle = LoginThrottle()
        let now = MonotonicTime.zero + .seconds(1)
        for account in 0..<LoginThrottle.maxAccounts * 3 {
            _ = throttle.begin("account \(account)", limits: .init(), at: now)
            _ = throttle.begin("kept", limits: .init(), at: now + .seconds(account))
        }
        #expect(throttle.accountCount == LoginThrottle.maxAccounts)
        #expect(throttle.begin("kept", limits: .init(), at: now) != nil)
    }
}

extension Optional where Wrapped: Sendable {
    fileprivate func asyncOr(_ other: () async throws -> Wrapped) async throws -> Wrapped {
        if let self { return self }
        return try await other()
    }
}
