import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct AccountChangeTests {
    private let mailer: Fake = MailRPC.send.returning(NoContent())

    @Test func `reset links are limited, hashed, expire and work once`() async throws {
        try await Shop.test(faking: [mailer]) { app in
            let id = try await app.createAccount()
            #expect(try await app.requestReset(for: "nobody") == 202)
            for _ in 0..<4 { _ = try await app.latestToken() }
            let old = try await app.latestToken()
            #expect(app.calls(to: MailRPC.send).count == Account.maxResets)
            #expect(try await !String(describing: app.account(id)).contains(old))
            try await app.advance(by: .seconds(3_600))
            let token = try await app.latestToken()
            for wrong in [old, "", id, ResetToken(for: id).text, token + "x"] {
                #expect(try await app.reset(wrong) == 422)
            }
            #expect(try await app.reset(token, to: "short") == 422)
            async let first = app.reset(token)
            async let second = app.reset(token)
            let statuses = try await [first, second]
            #expect(statuses.sorted() == [204, 422])
        }
    }

    @Test func `retries of a mail do not use up the limit, and a reset lifts the backoff of wrong passwords`()
        async throws
    {
        try await Shop.test(faking: [MailRPC.send.failing(.internalError())]) { app in
            let id = try await app.createAccount()
            for _ in 0..<5 {
                #expect(try await app.requestReset() == 202)
                try await app.advance(by: .seconds(2))
            }
            app.fake([mailer])
            let token = try await app.latestToken()

            var statuses: Set<Int> = []
            for _ in 0..<12 {
                let body = #"{"password": "wrong horse"}"#
                statuses.insert(try await app.request(.delete, "/users/\(id)", body: body, as: id).status)
            }
            #expect(statuses == [403, 429])
            #expect(try await app.reset(token) == 204)
            _ = try await app.beginSession(password: "another horse")
        }
    }

    @Test func `a change ends links, and other sessions when auth is back`() async throws {
        try await Shop.test(faking: [mailer]) { app in
            let path = "/users/\(try await app.createAccount())"
            let mine = try await app.beginSession()
            let other = try await app.beginSession()
            let token = try await app.latestToken()
            #expect(try await app.request(.get, path, headers: other.bearer).status == 200)
            try app.stop(Auth.self)
            let body = #"{"current_password": "correct horse", "new_password": "another horse"}"#
            #expect(try await app.request(.post, path + "/password", headers: mine.bearer, body: body).status == 204)
            #expect(try await app.reset(token) == 422)

            try await app.advance(by: .seconds(600))
            try await app.start(Auth.self)
            try await app.settled()
            #expect(try await app.request(.get, path, headers: other.bearer).status == 401)
            #expect(try await app.request(.get, path, headers: mine.bearer).status == 200)
        }
    }

    @Test func `a deletion outlasts an open order and a crash, and is repeated once`() async throws {
        let fakes = [MailRPC.forget.returning(NoContent()), OrderRPC.forget.failing(.conflict("An order is open."))]
        try await Shop.test(faking: fakes) { app in
            let id = try await app.createAccount()
            let body = #"{"password": "correct horse"}"#
            #expect(try await app.request(.delete, "/users/\(id)", body: body, as: id).status == 204)
            try await app.advance(by: .seconds(400))
            #expect(app.calls(to: CartRPC.forget).isEmpty)

            try await app.crash(Users.self)
            app.fake([fakes[0]])
            try await app.advance(by: .seconds(120))
            #expect(app.calls(to: CartRPC.forget).map(\.userID) == [id, id])
            let digest = ShopMail.digest(of: "ada@example.org")
            #expect(app.calls(to: MailRPC.forget).map(\.addressDigest) == [digest, nil])
            let inputs = try await app.database(of: Users.self).query(
                "SELECT input FROM apus_workflows", as: String.self)
            #expect(!inputs.joined().contains(digest))
            let left = try await app.account(id)
            #expect([left.name, left.email, left.encodedHash] == ["", "deleted:\(id)", ""])
            #expect(try await app.peer(Users.self).call(UserRPC.find, id).user == nil)
        }
    }

    @Test func `the rows of the earlier queue become one job each`() async throws {
        let database = try await Fixtures.database(UserStore.migrations)
        let rows = [
            ("a", "endSessions"), ("a", "replicate"), ("a", "mailReset"), ("", "mailReset"), ("b", "erase"),
            ("b", "eraseAgain"), ("c", "eraseAgain"),
        ]
        for (user, kind) in rows {
            try await database.execute("INSERT INTO account_jobs VALUES (\(user), \(kind), 'id', 1, 1, NULL)")
        }
        for _ in 0..<2 { try await database.migrate(Users.allMigrations) }
        let kinds = try await database.query("SELECT name FROM apus_workflows ORDER BY name", as: String.self)
        #expect(kinds == ["end-sessions", "erase", "erase", "mail-reset", "replicate"])
        let inputs = try await database.query(
            "SELECT input FROM apus_workflows WHERE name = 'erase' ORDER BY id", as: String.self)
        let erasures = try inputs.map { try JSONCoding.decode(AccountJobs.Erasure.self, from: Array($0.utf8)) }
        #expect(erasures.map(\.isRepetition) == [false, true])
    }

    @Test func `a merge brings back no password, link, role or account`() {
        var stale = Account(id: "ada", name: "Ada", email: "ada@example.org", encodedHash: "old", createdAt: 0)
        stale.setMerchant(true, now: 10)
        stale.addReset(token: "token", requestID: "request", now: 10)
        var current: Account = stale
        // The clock of this site is behind.
        current.setMerchant(false, now: 5)
        current.setPassword("new", keeping: nil, now: 5)
        var deleted: Account = stale
        deleted.delete(now: 1)
        for (var own, other) in [(stale, current), (current, stale)] {
            own.merge(other)
            #expect(own == current)
            own.merge(deleted)
            own.merge(other)
            #expect(own.state.isDeleted && own.encodedHash.isEmpty && own.state.passwordVersion > 5)
        }
    }
}

extension TestApp {
    fileprivate func requestReset(for name: String = "ada") async throws -> Int {
        try await request(.post, "/users/password-resets", body: #"{"email": "\#(name)@example.org"}"#).status
    }

    /// Asks for a reset, and returns the token in the latest mail.
    fileprivate func latestToken() async throws -> String {
        _ = try await requestReset()
        try await settled()
        let text = try #require(calls(to: MailRPC.send).last).text
        return String(try #require(text.firstMatch(of: #/http://localhost/store/reset\?token=(\S+)/#)).1)
    }

    fileprivate func reset(_ token: String, to password: String = "another horse") async throws -> Int {
        let body = #"{"token": "\#(token)", "new_password": "\#(password)"}"#
        return try await request(.post, "/users/password-resets/confirm", body: body).status
    }

    fileprivate func account(_ id: String) async throws -> Account {
        try #require(try await UserStore(database: database(of: Users.self)).accounts(ids: [id]).first)
    }
}
