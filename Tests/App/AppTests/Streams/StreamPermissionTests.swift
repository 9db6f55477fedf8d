import ApusPrimitives
import HTTPTypes
import NIOCore
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusTesting

/// Open streams, whose permission is checked again on the manual clock.
struct StreamPermissionTests {
    @Test func `a member who is removed, or moved to another team, gets no further message`() async throws {
        try await Chat.test { app in
            var clients: [String: OpenClient] = [:]
            for user in ["ada", "bob", "cy"] {
                try await app.call(Chat.Rooms.setTeam, "red", as: user)
                clients[user] = try await OpenClient.connect("/team", to: app, as: user)
            }
            try await app.call(Chat.Rooms.setTeam, "", as: "ada")
            try await app.call(Chat.Rooms.setTeam, "blue", as: "bob")
            try await app.advance(by: .seconds(3))
            try await app.say("secret", to: "red")
            try await eventually { clients["cy"]?.text.contains("secret") == true }
            for user in ["ada", "bob"] {
                let client = try #require(clients[user])
                try await eventually(within: .seconds(20)) { client.hasEnded }
                #expect(!client.text.contains("secret"))
            }
            #expect(clients["cy"]?.hasEnded == false)
        }
    }

    @Test func `a stream ends when its rule rejects the client, or the session of its cookie ends`() async throws {
        try await Forum.test { app in
            var clients: [OpenClient] = []
            var cookies: [HTTPFields] = []
            for user in ["ada", "bob", "cy"] {
                try await app.call(Forum.Boards.join, Forum.Post(board: "swift"), as: user)
                cookies.append([.cookie: "session=" + (try await app.call(Forum.Accounts.logIn, user).accessToken)])
                clients.append(try await OpenClient.connect("/boards/swift/news", to: app, headers: cookies.last!))
            }
            try await app.database(of: Forum.Boards.self).execute("DELETE FROM members WHERE member = 'ada'")
            #expect(try await app.request(.post, "/auth/logout", headers: cookies[1]).status == 204)
            try await app.advance(by: .seconds(3))
            try await eventually(within: .seconds(20)) { clients[0].hasEnded && clients[1].hasEnded }
            #expect(!clients[2].hasEnded)
        }
    }

    @Test func `an idle stream ends when the middleware no longer admits its request`() async throws {
        try await Chat.test { app in
            var clients: [OpenClient] = []
            for user in ["dan", "eve"] {
                Chat.cookies.withLock { _ = $0.insert(user) }
                try await app.call(Chat.Rooms.setTeam, "red", as: user)
                clients.append(try await OpenClient.connect("/team", to: app, headers: [.cookie: user]))
            }
            Chat.cookies.withLock { _ = $0.remove("dan") }
            try await app.advance(by: .seconds(3))
            try await eventually(within: .seconds(20)) { clients[0].hasEnded }
            try await app.say("still here", to: "red")
            try await eventually { clients[1].text.contains("still here") }
        }
    }
}

/// A client whose response stays open until the client is released.
private final class OpenClient: Sendable {
    private struct Writer: ResponseBodyWriter {
        let received = Locked((text: "", hasEnded: false))

        func write(_ buffer: ByteBuffer) { received.withLock { $0.text += String(buffer: buffer) } }
        func finish(_ trailingHeaders: HTTPFields?) { received.withLock { $0.hasEnded = true } }
    }

    private let writer: Writer
    private let task: Task<Void, any Error>

    var text: String { writer.received.withLock { $0.text } }
    var hasEnded: Bool { writer.received.withLock { $0.hasEnded } }

    private init(_ writer: Writer, task: Task<Void, any Error>) {
        self.writer = writer
        self.task = task
    }

    deinit { task.cancel() }

    static func connect(_ path: String, to app: TestApp, as user: String? = nil, headers: HTTPFields = [:]) async throws
        -> OpenClient
    {
        let token = user.map { app.harness.port.token(for: Caller(user: $0)) }
        let head = TestPort.head(.get, path, headers, body: nil, token: token)
        let response = try await app.harness.port.respond(to: head, nil, in: app.harness)
        try #require(response.status == .ok)
        let writer = Writer()
        let client = OpenClient(writer, task: Task { try await response.body.write(writer) })
        try await eventually { !client.text.isEmpty }
        return client
    }
}

private struct Chat: App {
    struct Line: Codable {
        let team: String
        let text: String
    }

    /// Takes a cookie for the name of its user, and hides it from the handlers.
    struct CookieLogin: RouterMiddleware {
        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            guard let user = request.headers[.cookie] else { return try await next(request, context) }
            guard cookies.withLock({ $0.contains(user) }) else { return Response(status: .unauthorized) }
            var (head, context) = (request.head, context)
            head.headerFields[.cookie] = nil
            context.identity = Identity(subject: user)
            return try await next(Request(head: head, body: request.body), context)
        }
    }

    struct Rooms: Component {
        static let migrations =
            StreamTables.migrations + [
                SQLMigration("1", statements: ["CREATE TABLE teams (member TEXT PRIMARY KEY, team TEXT NOT NULL)"])
            ]
        static let subscriptions: [any AnyEvent] = [said]
        static let setTeam = RPCMethod<String, Int>("Rooms.SetTeam", .idempotent)

        static func build(_ app: ComponentContext) {
            app.expose(setTeam, to: .users) { team in
                try await app.database.execute(
                    """
                    INSERT INTO teams VALUES (\(Caller.current.user), \(team))
                    ON CONFLICT (member) DO UPDATE SET team = \(team)
                    """)
            }
            app.stream("GET /team", of: said, as: String.self, to: .users) { (_: NoContent) in
                let rows = try await app.database.query(
                    "SELECT team FROM teams WHERE member = \(Caller.current.user) AND team <> ''")
                guard let row = rows.first else { throw Problem.forbidden("You have no team.") }
                return try row.decode(at: 0, as: String.self)
            } messages: { line in
                [.toEveryone(key: line.team, line.text)]
            }
        }
    }

    static let components: [any Component.Type] = [Rooms.self]
    static let middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = [CookieLogin()]
    static let said = Event<Line>("said")
    static let cookies = Locked<Set<String>>([])
}

extension TestApp {
    fileprivate func say(_ text: String, to team: String) async throws {
        try publish(Chat.said, Chat.Line(team: team, text: text))
        try await advance(by: .zero)
    }
}
