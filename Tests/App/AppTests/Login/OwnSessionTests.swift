import ApusTesting
import HTTPTypes
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct OwnSessionTests {
    @Test func `a session has its scopes in every component, until it expires or its logout`() async throws {
        try await Gym.test { app in
            let first = try await app.call(Gym.Members.logIn, "ada")
            #expect(try await app.call(Gym.Classes.locker, NoContent(), token: first.accessToken) == "ada")
            try await app.advance(by: .seconds(62))
            #expect(try await app.request(.get, "/towel", headers: first.header).status == 401)

            try await app.crash(Gym.Members.self)
            let second: SessionTokens = try await app.request(.post, "/auth/refresh", body: first.refreshBody).decode()
            #expect(try await app.request(.get, "/plans/1", headers: second.header).text == "ada")
            #expect(try await app.request(.post, "/auth/logout", headers: second.header).status == 204)
            #expect(try await app.request(.get, "/plans/1", headers: second.header).status == 401)
            #expect(try await app.request(.post, "/auth/refresh", body: second.refreshBody).status == 401)
        }
    }

    @Test func `a token of another issuer cannot end a session, although it has the same audience`() async throws {
        try await Gym.test { app in
            let own = try await app.call(Gym.Members.logIn, "ada")
            let foreign = app.token(for: Caller(user: "ada", claims: ["iss": "https://id.example", "aud": "members"]))
            let logout = try await app.request(
                .post, "/auth/logout", headers: [.authorization: "Bearer \(foreign)"], body: own.refreshBody)
            #expect(logout.status == 403)
            #expect(try await app.request(.get, "/towel", headers: own.header).status == 200)
        }
    }

    @Test func `routes admit only their audience`() async throws {
        try await Gym.test { app in
            func statuses(_ token: String?) async throws -> [Int] {
                let headers: HTTPFields = token.map { [.authorization: "Bearer \($0)"] } ?? [:]
                return try await [
                    app.request(.get, "/towel", headers: headers), app.request(.get, "/plans/1", headers: headers),
                ].map(\.status)
            }
            // This name is the `client_id` of the tokens, which marks a machine at other issuers.
            let member = try await app.call(Gym.Members.logIn, "members")
            #expect(try await statuses(member.accessToken) == [200, 403])
            #expect(try await statuses(nil) == [401, 401])
            #expect(try await statuses("key-1") == [403, 200])
            #expect(try await statuses("key-2") == [401, 401])
            #expect(try await statuses(app.token(for: Caller(machine: "job"))) == [403, 403])
            #expect(try await app.request(.post, "/auth/logout", as: "bob").status == 403)
        }
        let description = try await Gym.describe()
        let routes = description.components.flatMap(\.routes).filter(\.needsToken)
        #expect(routes.map(\.path) == ["/auth/logout", "/locker", "/plans/{day}", "/towel"])
        #expect(routes.compactMap(\.scope) == ["coach"] && description.hasLogin == true)
    }

    @Test func `a refresh can be repeated for half a minute, and a later reuse ends the session`() async throws {
        try await Gym.test { app in
            func refresh(_ tokens: SessionTokens) async throws -> TestResponse {
                try await app.request(.post, "/auth/refresh", body: tokens.refreshBody)
            }
            let first = try await app.call(Gym.Members.logIn, "ada")
            let lost: SessionTokens = try await refresh(first).decode()
            try await app.advance(by: .seconds(20))
            let repeated: SessionTokens = try await refresh(first).decode()
            #expect(try await app.request(.get, "/plans/1", headers: repeated.header).status == 200)
            // The repetition has not extended the time.
            try await app.advance(by: .seconds(11))
            #expect(try await refresh(first).status == 401)
            #expect(try await refresh(lost).status == 401)
            #expect(try await app.request(.get, "/towel", headers: repeated.header).status == 401)

            // A client may keep either response, but a token from before the last exchange is a reuse immediately.
            let old = try await app.call(Gym.Members.logIn, "ada")
            let kept: SessionTokens = try await refresh(old).decode()
            #expect(try await refresh(old).status == 200)
            let next: SessionTokens = try await refresh(kept).decode()
            #expect(try await refresh(old).status == 401)
            #expect(try await refresh(next).status == 401)

            let flooded = try await app.call(Gym.Members.logIn, "ada")
            for _ in 0..<AuthStore.maxRepeatedTokens { #expect(try await refresh(flooded).status == 200) }
            #expect(try await refresh(flooded).status == 401)
        }
    }

    @Test func `an incomplete declaration is named`() async {
        struct Unlisted: App {
            static let components: [any Component.Type] = [Gym.Members.self]
        }
        struct Tableless: App {
            static let components: [any Component.Type] = [Gym.Lockers.self]
            static let login: [LoginProvider] = [.sessions(of: Gym.Lockers.self)]
        }
        await expectAppError("`.sessions(of:)` in `App.login`") { try await Unlisted.test { _ in } }
        await expectAppError("`AuthStore.migrations`") { try await Tableless.test { _ in } }
    }

    @Test(.tags(.prove)) func `sessions survive lost responses in an exploration with partitions`() async throws {
        var options = ExplorationOptions(combinations: 0, partitions: 2)
        options.faults = [.lostResponse]
        try await Gym.explore(options) { app in
            let first = try await app.call(Gym.Members.logIn, "ada")
            // With this header, the client repeats a request whose response is lost.
            let headers: HTTPFields = [HTTPField.Name("Idempotency-Key")!: "1"]
            let tokens: SessionTokens = try await app.request(
                .post, "/auth/refresh", headers: headers, body: first.refreshBody
            ).decode()
            #expect(try await app.call(Gym.Classes.locker, NoContent(), token: tokens.accessToken) == "ada")
            #expect(try await app.call(Gym.Classes.locker, as: "bob") == "bob")
            #expect(try await app.request(.post, "/auth/logout", headers: tokens.header).status == 204)
            #expect(try await app.request(.get, "/towel", headers: tokens.header).status == 401)
        } check: { _ in
        }
    }

    @Test(.tags(.system)) func `a logout at one replica on PostgreSQL ends access at another`() async throws {
        struct Hall: App {
            static let components: [any Component.Type] = [Gym.Members.self, Hotel.Rooms.self]
            static let login: [LoginProvider] = [.sessions(of: Gym.Members.self)]
        }
        let url = try await PostgresServer.shared.newDatabase()
        let issuing = try await Replica.start(Hall.self, url, running: ["members"])
        let other = try await Replica.start(Hall.self, url, running: ["rooms"])
        let members = issuing["members"]
        let sessions = SessionIssuer(
            database: members.database, revocations: members.store, settings: SessionSettings(of: "members"))
        let tokens = try await sessions.begin(for: "ada", scopes: ["coach"])
        let verify = try #require(other.app.runtime.settings.host.authenticate)
        try await eventually { (try? await verify(tokens.accessToken))?.scopes == ["coach"] }
        try await sessions.logout(verify(tokens.accessToken), refreshToken: nil)
        // A read of the store that takes too long on a busy machine falls back to the watch.
        try await eventually { (try? await verify(tokens.accessToken)) == nil }
        await expectProblem(401) { _ = try await verify(tokens.accessToken) }
        try await other.stop()
        try await issuing.stop()
    }
}
