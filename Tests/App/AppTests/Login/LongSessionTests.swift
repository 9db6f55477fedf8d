import ApusPrimitives
import ApusRuntime
import ApusTesting
import Testing

@testable import ApusApp
@testable import ApusSecurity

struct LongSessionTests {
    private static let day: Int64 = 86_400

    @Test func `a token lasts for weeks across a rotation of keys, and so does a logout`() async throws {
        try await Forum.test { app in
            func status(_ tokens: SessionTokens) async throws -> Int {
                try await app.request(.get, "/token", headers: tokens.header).status
            }
            _ = try await app.call(Forum.Accounts.logIn, "ada")
            try await app.advance(by: .seconds(20 * Self.day))
            let kept = try await app.call(Forum.Accounts.logIn, "ada")
            let ended = try await app.call(Forum.Accounts.logIn, "ada")
            #expect(try await app.request(.post, "/auth/logout", headers: ended.header).status == 204)
            for days in [11, 18] as [Int64] {
                try await app.advance(by: .seconds(days * Self.day))
                try await app.crash(Forum.Accounts.self)
                #expect(try await status(kept) == 200)
                #expect(try await status(ended) == 401)
            }
            try await app.advance(by: .seconds(2 * Self.day))
            #expect(try await status(kept) == 401)
        }
    }

    @Test func `a key is published while its tokens last, whatever later versions sign`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        try await database.migrate(AuthStore.migrations)
        let now = Locked<Int64>(1_900_000_000)
        let clock = WallClock { now.withLock { $0 * 1000 } }
        var expiries: [String: Int64] = [:]
        // Each lifetime is that of another deploy, which asks for the most frequent rotation.
        for lifetime in [900, 30 * Self.day, 900, 2 * Self.day, 900] {
            let keys = SigningKeys(store: AuthStore(database: database), clock: clock) { 600 }
            for _ in 1...40 {
                let time = now.withLock { $0 }
                try await keys.maintain()
                let token = AccessToken(
                    issuer: "i", audience: "a", subject: "s", clientID: "c", sessionID: "1", issuedAt: time,
                    expiresAt: time + lifetime)
                let id = try #require(try JSONWebToken(await keys.sign(token)).header.keyID)
                expiries[id] = max(expiries[id] ?? 0, time + lifetime)
                let published = Set(try await keys.published().keys.compactMap(\.keyID))
                try #require(published.isSuperset(of: expiries.filter { $0.value > time }.keys))
                now.withLock { $0 += Self.day / 2 }
            }
        }
        #expect(try await AuthStore(database: database).signingKeys().count <= 2)
    }
}
