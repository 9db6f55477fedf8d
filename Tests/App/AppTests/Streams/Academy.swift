import ApusTesting
import Foundation
import HTTPTypes

/// An application with streams in a plain and in a partitioned component.
struct Academy: App {
    static let components: [any Component.Type] = [Board.self, Teams.self]
    static let hasMillisecondDates = true
    static let posted = Event<Post>("posted")

    struct Post: Codable {
        var text: String
        var course = "swim"
        var user: String?
        var copies = 1
    }

    struct Course: Codable {
        let id: String
        let year: Int?
    }

    struct Board: Component {
        static let migrations = StreamTables.migrations + Seats.migrations
        static let subscriptions: [any AnyEvent] = [posted]
        static let post = RPCMethod<Post, NoContent>("Board.Post")

        static func build(_ app: ComponentContext) {
            app.stream("GET /courses/{id}/posts", of: posted, as: String.self, to: .users) { (course: Course) in
                guard course.id != "secret" else { throw Problem.forbidden("This course is closed.") }
                return course.id
            } messages: { post in
                if let user = post.user { return [.toUser(user, key: post.course, post.text)] }
                return Array(repeating: .toEveryone(key: post.course, post.text), count: post.copies)
            }
            app.stream("GET /times", of: posted, to: .anyone) { _ in [.toEveryone(Date(timeIntervalSince1970: 0))] }
            app.on(posted) { post, sql in try sql.note(post.text) }
            app.expose(post, to: .anyone) { post in
                try await app.database.transaction { try $0.publish(posted, post) }
                return NoContent()
            }
            app.router.get("/ticks") { _, _ in
                let body = ResponseBody { _ in
                    while true { try await app.time.sleep(for: .seconds(60)) }
                }
                return Response(status: .ok, body: body)
            }
        }
    }

    struct Teams: Component {
        static let migrations =
            StreamTables.migrations + [
                SQLMigration("1", statements: ["CREATE TABLE teams (member TEXT NOT NULL PRIMARY KEY, course TEXT)"])
            ]
        static let partitionKey: PartitionKey? = .user(tables: ["teams": "member"])
        static let subscriptions: [any AnyEvent] = [posted]
        static let join = RPCMethod<String, Int>("Teams.Join", .idempotent)

        static func build(_ app: ComponentContext) {
            app.stream("GET /team", of: posted, as: String.self, to: .users) { (_: NoContent) in
                let rows = try await app.database.query(
                    "SELECT course FROM teams WHERE member = \(Caller.current.user)")
                guard let row = rows.first else { throw Problem.notFound("You have no team.") }
                return try row.decode(at: 0, as: String.self)
            } messages: { post in
                [.toEveryone(key: post.course, post.text)]
            }
            app.expose(join, to: .users) { course in
                try await app.database.execute(
                    "INSERT INTO teams VALUES (\(Caller.current.user), \(course)) ON CONFLICT DO NOTHING")
            }
        }
    }
}

extension TestApp {
    func post(_ text: String, course: String = "swim", user: String? = nil, copies: Int = 1) async throws {
        try await call(Academy.Board.post, Academy.Post(text: text, course: course, user: user, copies: copies))
        try await settled()
    }

    func posts(_ course: String = "swim", after id: String? = nil, as user: String? = "ada") async throws
        -> TestStream<String>
    {
        try await stream("/courses/\(course)/posts", of: String.self, lastEventID: id, as: user)
    }
}

extension TestStream {
    func all() async throws -> [Output] {
        var messages: [Output] = []
        while let message = try await next() { messages.append(message) }
        return messages
    }
}
