import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import ApusSecurity
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// The coordination store or the database loses a logout that the other one has.
struct LostRevocationTests {
    static let prefix: Bytes = "revoked/"

    let store = EmbeddedStore()
    let time = ManualTime()
    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    let database: SQLiteDatabase
    let issuer: SessionIssuer

    init() async throws {
        database = try SQLiteDatabase.inMemory()
        try await database.migrate(AuthStore.migrations)
        issuer = SessionIssuer(
            database: database, revocations: store,
            settings: SessionSettings(issuer: "club", audience: "club", revocationPrefix: Self.prefix))
    }

    var published: Int { get async throws { try await store.list(prefix: Self.prefix).kvs.count } }

    /// Runs the maintenance, which has done its first iteration when `body` begins.
    func maintaining(_ body: (_ advance: () async throws -> Void) async throws -> Void) async throws {
        let services = issuer.maintenance(time: time.source, logger: logger)
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            for service in services { tasks.addTask { try await service.run() } }
            try await time.waitForSleepers(services.count)
            try await body {
                time.advance(by: .seconds(2))
                try await time.waitForSleepers(services.count)
            }
        }
    }

    func logIn() async throws -> (tokens: SessionTokens, caller: Caller) {
        let tokens = try await issuer.begin(for: "ada")
        let keys = PublishedKeys { [issuer] in try await issuer.acceptedKeys() }
        let verifier = TokenVerifier(JWTVerifier(issuer: "club", audiences: ["club"], keys: keys))
        return (tokens, try await verifier.caller(for: tokens.accessToken))
    }

    func wipeStore() async throws { _ = try await store.delete(DeleteRangeRequest(.prefix(Self.prefix))) }

    @Test func `a store that is wiped under a running issuer gets logouts and password changes back`() async throws {
        try await maintaining { advance in
            try await issuer.logout(logIn().caller, refreshToken: nil)
            _ = try await logIn()
            try await issuer.endSessions(before: CredentialVersion(userID: "ada", number: 1))
            _ = try await logIn()
            let revision = store.revision
            try await advance()
            #expect(store.revision == revision)

            try await wipeStore()
            try await advance()
            #expect(try await published == 2)
        }
    }

    @Test func `an issuer that starts on an empty store publishes all revocations in its first iteration`() async throws
    {
        let now = WallClock.system.milliseconds
        try await database.transaction { connection in
            for id in 1...130 {
                try AuthStore.revoke(sessionID: "\(id)", until: now + 600_000, now: now, on: connection)
            }
        }
        try await maintaining { _ in
            let count = try await published
            #expect(count == 130)
        }
    }

    @Test(arguments: [false, true])
    func `a database that has lost a logout ends the session again`(keyExpiresDuringFailover: Bool) async throws {
        let (tokens, caller) = try await logIn()
        try await issuer.logout(caller, refreshToken: nil)
        try await maintaining { advance in
            try await database.execute("UPDATE sessions SET revoked_at = NULL, is_published = 0")
            if keyExpiresDuringFailover {
                try await database.execute("ALTER TABLE sessions RENAME TO unavailable")
                try await wipeStore()
                try await advance()
                try await database.execute("ALTER TABLE unavailable RENAME TO sessions")
            }
            for _ in 1...2 { try await advance() }
            await #expect(throws: Problem.self) { try await issuer.refresh(tokens.refreshToken) }
            #expect(try await published == 1)
        }
    }

    @Test func `a logout ends a session whose login the database has lost`() async throws {
        let caller = try await logIn().caller
        try await database.execute("DELETE FROM sessions")
        try await issuer.logout(caller, refreshToken: nil)
        #expect(try await published == 1)
    }

    @Test(arguments: [false, true])
    func `a verifier remembers a revocation that the store has lost until its tokens expire`(wasListed: Bool)
        async throws
    {
        let revocations = Revocations(store: store, prefix: Self.prefix, time: time.source, logger: logger)
        func revoke(_ id: String) async throws {
            try await Revocations.publish(sessionID: id, seconds: 100, to: store, prefix: Self.prefix)
        }
        /// Returns when the watch has delivered all earlier changes.
        func synchronize(_ id: String) async throws {
            try await revoke(id)
            try await eventually { revocations.remembers(id) }
        }
        if wasListed { try await revoke("ended") }
        let following = Task { try await revocations.run() }
        defer { following.cancel() }
        try await synchronize("first")
        if !wasListed { try await revoke("ended") }
        try await wipeStore()
        try await synchronize("second")
        #expect(try await revocations.contains(sessionID: "ended"))

        time.advance(by: .seconds(101))
        try await synchronize("third")
        #expect(try await !revocations.contains(sessionID: "ended"))
        #expect(revocations.remembers("second"))
    }

    @Test func `lists that lack a revocation do not end it, and the set is bounded`() {
        var sessions = RevokedSessions()
        sessions.replace(with: [("short", 100), ("released", nil)], at: .zero)
        for seconds in [1, 99] { sessions.replace(with: [], at: .zero + .seconds(seconds)) }
        #expect(sessions.contains("short"))
        sessions.replace(with: [], at: .zero + .seconds(3_600))
        #expect(!sessions.contains("short") && sessions.contains("released") && sessions.isComplete)

        for id in 1...RevokedSessions.maxCount {
            sessions.insert("\(id)", seconds: 1, isPublished: true, at: .zero + .seconds(3_600))
        }
        #expect(
            sessions.contains("released") && !sessions.contains("\(RevokedSessions.maxCount)") && !sessions.isComplete)
    }
}
