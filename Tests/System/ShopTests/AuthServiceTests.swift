import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import JWTKit
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusSecurity
@testable import shop

@Suite struct AuthServiceTests {
    var clock = MovableClock()
    let time = ManualTime()
    let store = EmbeddedStore()

    static let login = UserAPI.VerifyRequest(email: "ada@example.org", password: "correct horse")

    func service(database: SQLiteDatabase? = nil, tunables: SettingValues = .defaults) async throws -> AuthService {
        let database = try await database.asyncOr { try await Fixtures.database(AuthStore.migrations) }
        let users = PeerStub().on(UserRPC.passwordVersion) { _ in 0 }.on(UserRPC.logIn) { request in
            guard request.password == "correct horse" else { throw Problem.invalidCredentials }
            return CredentialVersion(userID: "user-1")
        }
        return AuthService(
            database: database, revocations: store, users: users.peer, tunables: tunables, clock: clock.clock,
            time: time.source)
    }

    func verifier(_ service: AuthService) -> TokenVerifier {
        TokenVerifier(
            keys: PublishedKeys(time: time.source) { try await service.sessions.signingKeys.published() },
            revocations: Revocations(store: store, prefix: ShopTokens.revocationPrefix, logger: Logger(label: "test")),
            clock: clock.clock)
    }

    static func problem(_ body: () async throws -> Void) async throws -> Problem {
        try await #require(throws: Problem.self) { try await body() }
    }

    @Test func `a login's tokens are accepted`() async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        #expect(tokens.tokenType == "Bearer")
        #expect(tokens.expiresIn == 900)
        let caller = try await verifier(service).caller(token: tokens.accessToken)
        #expect(caller.subject == "user-1")
    }

    @Test func `another implementation accepts them too`() async throws {
        struct Claims: JWTPayload {
            let sub: SubjectClaim
            let exp: ExpirationClaim
            let aud: AudienceClaim
            let clientID: String

            enum CodingKeys: String, CodingKey {
                case sub, exp, aud
                case clientID = "client_id"
            }

            func verify(using algorithm: some JWTAlgorithm) async throws {
                try aud.verifyIntendedAudience(includes: "shop")
            }
        }
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let json = String(
            decoding: try JSONCoding.encode(try await service.sessions.signingKeys.published()), as: UTF8.self)
        let keys = try await JWTKeyCollection().add(jwksJSON: json)
        let claims = try await keys.verify(tokens.accessToken, as: Claims.self)
        #expect(claims.sub.value == "user-1")
        #expect(claims.clientID == ShopTokens.clientID)
    }

    @Test func `an access token expires`() async throws {
        let service = try await service()
        let token = try await service.login(Self.login).accessToken
        clock.advance(seconds: 899)
        _ = try await verifier(service).caller(token: token)
        clock.advance(seconds: 1)
        let problem = try await Self.problem { _ = try await verifier(service).caller(token: token) }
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

    @Test func `a refresh token works once, and using it again ends the session`() async throws {
        let service = try await service()
        let first = try await service.login(Self.login)
        let second = try await service.sessions.refresh(first.refreshToken)
        _ = try await verifier(service).caller(token: second.accessToken)
        let reuse = try await Self.problem { _ = try await service.sessions.refresh(first.refreshToken) }
        #expect(reuse.slug == "invalid-refresh-token")
        for token in [first.accessToken, second.accessToken] {
            let rejected = try await Self.problem { _ = try await verifier(service).caller(token: token) }
            #expect(rejected.detail?.contains("revoked") == true)
        }
        let family = try await Self.problem { _ = try await service.sessions.refresh(second.refreshToken) }
        #expect(family.status == 401)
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
        let verifier = verifier(service)
        let caller = try await verifier.caller(token: tokens.accessToken)
        try await service.sessions.logout(caller, refreshToken: nil)
        #expect(try await Self.problem { _ = try await verifier.caller(token: tokens.accessToken) }.status == 401)
        #expect(
            try await Self.problem { _ = try await service.sessions.refresh(tokens.refreshToken) }.status
                == 401)
        _ = try await verifier.caller(token: other.accessToken)
        try await service.sessions.logout(caller, refreshToken: other.refreshToken)
        #expect(try await Self.problem { _ = try await verifier.caller(token: other.accessToken) }.status == 401)
    }

    @Test func `a revocation that could not be published is published later`() async throws {
        let database = try await Fixtures.database(AuthStore.migrations)
        let service = try await service(database: database)
        let token = try await service.login(Self.login).accessToken
        let caller = try await verifier(service).caller(token: token)
        let dead = EmbeddedStore()
        await dead.close()
        let partitioned = AuthService(
            database: database, revocations: dead, users: PeerStub().peer, clock: clock.clock, time: time.source)
        let problem = try await Self.problem { try await partitioned.sessions.logout(caller, refreshToken: nil) }
        #expect(problem.status == 503)
        _ = try await verifier(service).caller(token: token)
        try await service.sessions.publishRevocations()
        #expect(try await Self.problem { _ = try await verifier(service).caller(token: token) }.status == 401)
        #expect(try await service.sessions.store.unpublishedRevocations(limit: 10).isEmpty)
        try await service.sessions.store.forgetPublications(now: clock.milliseconds)
        #expect(try await service.sessions.store.unpublishedRevocations(limit: 10).count == 1)
    }

    /// Returns the seconds for which the store keeps the revocation of a session, or 0 if there is none.
    func revokedSeconds(of sessionID: String) async throws -> Int64 {
        let entry = try await store.get(ShopTokens.revocationPrefix + Bytes(sessionID))
        return entry.flatMap { store.snapshot.lease($0.lease) }?.grantedTTLSeconds ?? 0
    }

    @Test(arguments: [600, 3600, 86_400])
    func `a session that ends while the clock is ahead stays ended`(lead: Int64) async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let sessionID = try #require(try await verifier(service).caller(token: tokens.accessToken).sessionID)
        clock.advance(seconds: lead)
        try await service.sessions.end(sessionID: sessionID)
        clock.advance(seconds: -lead)
        #expect(try await revokedSeconds(of: sessionID) >= tokens.expiresIn)
        let problem = try await Self.problem { _ = try await verifier(service).caller(token: tokens.accessToken) }
        #expect(problem.status == 401)
    }

    @Test(arguments: [1, 180], [false, true])
    func `a revocation outlasts a token after the clock is set back`(steps: Int64, hasLapsed: Bool) async throws {
        let service = try await service()
        let tokens = try await service.login(Self.login)
        let sessionID = try #require(try await verifier(service).caller(token: tokens.accessToken).sessionID)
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
        if hasLapsed { _ = try await store.delete(ShopTokens.revocationPrefix + Bytes(sessionID)) }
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
