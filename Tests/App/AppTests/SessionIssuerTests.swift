import ApusPrimitives
import ApusSecurity
import ApusTesting
import ArgumentParser
import Foundation
import HTTPTypes
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

struct SessionIssuerTests {
    struct Club: App {
        static let components: [any Component.Type] = [Accounts.self]
        static let login: [LoginProvider] = [.sessions(of: Accounts.self, oauthIssuer: "https://club.example")]
    }

    struct Accounts: Component {
        static let migrations: [SQLMigration] = AuthStore.migrations
        static let logIn = RPCMethod<String, SessionTokens>("Accounts.LogIn")
        static let whose = RPCMethod<String, String>("Accounts.Whose")

        static func build(_ app: ComponentContext) {
            let url = "https://club.example"
            let sessions = app.sessions()
            app.router.post("/guest") { _, _ in try Response.json(await sessions.begin(for: "guest")) }
            app.router(for: .users).get("/me") { _, _ in try Caller.current.user }
            app.router(for: .scope("read")).get("/export") { _, _ in try Caller.current.user }
            app.router(for: .users(within: "read").or(.machines(with: "read"))).get("/news") { _, _ in "none" }
            app.expose(whose, to: .anyone) { try await app.caller(for: $0).user }
            app.expose(logIn, to: .anyone) { try await sessions.begin(for: $0) }
            OAuthRoutes(sessions, publicURL: PublicURL(url), scopes: ["read"], page: Page()) { account, password in
                guard password == "right" else { throw Problem.forbidden("The password is wrong.") }
                return CredentialVersion(userID: account)
            }.add(to: app.router)
        }
    }

    struct Page: OAuthLoginPage {
        let accountField: String = "member"

        func form(_ request: AuthorizationRequest, account: String, after problem: Problem?) -> Response {
            Response(status: .init(code: problem?.status ?? 200))
        }

        func rejection(_ error: OAuthError) -> Response { Response(status: .badRequest) }
    }

    @Test func `a session is refreshed, and a logout ends it`() async throws {
        try await Club.test { app in
            let first: SessionTokens = try await app.request(.post, "/guest").decode()
            let body = #"{"refresh_token":"\#(first.refreshToken)"}"#
            let second: SessionTokens = try await app.request(.post, "/auth/refresh", body: body).decode()
            let bearer: HTTPFields = [.authorization: "Bearer \(second.accessToken)"]
            #expect(try await app.request(.get, "/me", headers: bearer).text == "guest")
            #expect(try await app.request(.post, "/auth/logout", headers: bearer).status == 204)
            #expect(try await app.request(.get, "/me", headers: bearer).status == 401)
        }
    }

    @Test func `a client gets a user's token with the right password`() async throws {
        try await Club.test { app in
            let client = try OAuthClient.register(
                name: "App", redirectURIs: ["a.b:/c"], scopes: ["read"], isPublic: true
            ).client
            try await AuthStore(database: app.database(of: Accounts.self)).add(client, now: 0)
            func post(_ path: String, _ form: String) async throws -> TestResponse {
                try await app.request(
                    .post, path, headers: [.contentType: "application/x-www-form-urlencoded"],
                    body: "client_id=\(client.id)&\(form)")
            }
            // The pair is from RFC 7636, appendix B.
            let verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
            let challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
            let login = "response_type=code&code_challenge_method=S256&code_challenge=\(challenge)&member=ada&password="
            #expect(try await post(AuthorizationServer.Path.authorization, login + "wrong").status == 403)
            let redirect = try await post(AuthorizationServer.Path.authorization, login + "right")
            let query = try #require(redirect.headers[.location]?.split(separator: "?").last)
            let tokens: SessionTokens = try await post(
                AuthorizationServer.Path.token, "grant_type=authorization_code&code_verifier=\(verifier)&\(query)"
            ).decode()
            #expect(try await app.request(.get, "/me", headers: tokens.header).text == "ada")
            #expect(try await app.request(.post, "/auth/logout", headers: tokens.header).status == 204)
            #expect(try await app.request(.get, "/me", headers: tokens.header).status == 401)
        }
    }

    @Test func `a removed client's own tokens are rejected, and those of other clients are not`() async throws {
        struct Tokens: Decodable {
            enum CodingKeys: String, CodingKey { case accessToken = "access_token" }
            let accessToken: String
        }
        try await Club.test { app in
            let store = try AuthStore(database: app.database(of: Accounts.self))
            var clients: [(id: String, header: HTTPFields)] = []
            for name in ["Removed", "Kept"] {
                let (client, secret) = try OAuthClient.register(name: name, scopes: ["read"], actsAsItself: true)
                try await store.add(client, now: 0)
                let tokens: Tokens = try await app.request(
                    .post, AuthorizationServer.Path.token, headers: [.contentType: "application/x-www-form-urlencoded"],
                    body: "grant_type=client_credentials&client_id=\(client.id)&client_secret=\(secret ?? "")"
                ).decode()
                let header: HTTPFields = [.authorization: "Bearer \(tokens.accessToken)"]
                #expect(try await app.request(.get, "/export", headers: header).text == client.id)
                clients.append((client.id, header))
            }
            #expect(try await store.removeClient(clients[0].id, now: 0))
            for seconds in [2, 800] {
                try await app.advance(by: .seconds(seconds))
                #expect(try await app.request(.get, "/export", headers: clients[0].header).status == 401)
                #expect(try await app.request(.get, "/export", headers: clients[1].header).status == 200)
            }
        }
    }

    @Test func `no user has the ID of a client`() async throws {
        try await Club.test { app in
            let client = try OAuthClient.register(name: "App", redirectURIs: ["a.b:/c"], scopes: ["read"]).client
            try await AuthStore(database: app.database(of: Accounts.self)).add(client, now: 0)
            await expectProblem(403) { try await app.call(Accounts.logIn, client.id) }
            let consent = try await app.request(
                .post, AuthorizationServer.Path.authorization,
                headers: [.contentType: "application/x-www-form-urlencoded"],
                body: "client_id=\(client.id)&response_type=code&code_challenge_method=S256&member=\(client.id)"
                    + "&code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&password=right")
            #expect(consent.status == 403)
        }
    }

    @Test func `the command adds and removes a client`() async throws {
        #expect(try RootCommand<Club>.parseAsRoot(["clients", "list"]) is ClientsCommand<Club>.List)
        let directory = try TemporaryDirectory()
        let stored = try await StoredDatabase(
            Accounts.schema, of: Club.layout, at: DataLocation(directory.path, from: "test"), for: .maintenance,
            creates: true)
        defer { withExtendedLifetime(directory) { stored.close() } }
        try await stored.migrate()
        func run(_ arguments: String...) async throws {
            try await AppVariables(["APUS_DATA": directory.path]).apply {
                let parsed = try ClientsCommand<Club>.parseAsRoot(arguments)
                var command = try #require(parsed as? any AsyncParsableCommand)
                try await command.run()
            }
        }
        try await run("add", "Report", "--client-credentials", "--scope", "read")
        let client = try #require(try await AuthStore(database: stored.database).clients().first)
        try await run("remove", client.id)
        await #expect(throws: AppError.self) { try await run("remove", client.id) }
    }

    @Test func `sessions have the declared names, and a component can check a token by itself`() async throws {
        struct Named: App {
            static let components: [any Component.Type] = [Accounts.self]
            static let login: [LoginProvider] = [.sessions(of: Accounts.self, issuer: "club", audience: "api")]
        }
        try await Named.test { app in
            // The name of the token's client does not make its user a machine.
            let tokens = try await app.call(Accounts.logIn, "api")
            #expect(try JSONWebToken(tokens.accessToken).claimedIssuer == "club")
            #expect(try await app.request(.get, "/me", headers: tokens.header).text == "api")
            #expect(try await app.call(Accounts.whose, tokens.accessToken) == "api")
            #expect(try await app.request(.post, "/auth/logout", headers: tokens.header).status == 204)
            let ended = await expectProblem(401) { try await app.call(Accounts.whose, tokens.accessToken) }
            #expect(ended?.slug == "invalid-token")
            let unknown = await expectProblem(401) { try await app.call(Accounts.whose, "nonsense") }
            #expect(unknown?.slug == "token-missing")
        }
    }

    @Test func `a scope limits only the users whose tokens have scopes, and every machine`() async throws {
        try await Club.test { app in
            let callers: [(Caller, isAdmitted: Bool)] = [
                (Caller(user: "ada"), true), (Caller(user: "ada", scopes: ["read"]), true),
                (Caller(user: "ada", scopes: []), false), (Caller(machine: "report", scopes: ["read"]), true),
                (Caller(machine: "report"), false),
            ]
            for (caller, isAdmitted) in callers {
                let headers: HTTPFields = [.authorization: "Bearer \(app.token(for: caller))"]
                let response = try await app.request(.get, "/news", headers: headers)
                #expect(response.status == (isAdmitted ? 200 : 403))
                #expect(response.text.contains("insufficient-scope") != isAdmitted)
            }
        }
    }

    @Test func `a process fetches the keys before a token needs them, and keeps them during an outage`() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let own = try #require(Club.login[0].issuer)
        let isDown = Locked(false)
        let failingLater = LoginProvider.Issuer(names: own.names, audiences: own.audiences, sessions: own.sessions) {
            if isDown.withLock({ $0 }) { throw AppError("the issuer is down") }
            let keys = try await own.loadKeys($0)
            isDown.withLock { $0 = true }
            return keys
        }
        let settings = try AppEnvironment(of: Club.name, ["APUS_DATA": directory.file("data")]).runtime(for: [
            "accounts"
        ])
        let logger = Logger(label: "club") { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(
            Club.self, running: Club.components, settings: settings, login: [LoginProvider(issuer: failingLater)],
            preloadsKeys: true, logger: logger)
        let group = ServiceGroup(services: app.services, logger: logger)
        async let ended: Void = group.run()
        try await eventually { isDown.withLock { $0 } }
        let tokens = try await app.runtime.context().peer(Accounts.self).call(Accounts.logIn, "ada")
        #expect(try await app.contexts[0].caller(for: tokens.accessToken).user == "ada")
        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
    }
}
