import ApusTesting
import Foundation
import Testing

struct OutsideJobTests {
    struct Office: App {
        static let components: [any Component.Type] = [Letters.self]
    }

    struct Letters: Component {
        static let post = JobKind<String>("post")
        static let migrations =
            BackgroundTables.migrations + [
                SQLMigration("1 posted", statements: ["CREATE TABLE posted (text TEXT NOT NULL)"]),
                SQLMigration("2 backlog") { sql in
                    for text in ["draft", "final"] { try post.enqueue(text, key: "letter", in: sql) }
                },
            ]

        static func build(_ app: ComponentContext) {
            app.job(post) { text, _ in try await app.database.execute("INSERT INTO posted VALUES (\(text))") }
        }
    }

    @Test func `a job that a migration has enqueued runs once the component does`() async throws {
        try await Office.test(startingAt: Date(timeIntervalSinceNow: 3_600)) { app in
            try await app.settled()
            let posted = try await app.database(of: Letters.self).query("SELECT text FROM posted", as: String.self)
            #expect(posted == ["final"])
        }
    }
}
