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

    @Test func `a job of a command belongs to its partition key`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(Letters.migrations)
        try await database.transaction { try Letters.post.enqueue("all", key: "box", partitionKey: "a/b", in: $0) }
        let keys = try await database.query("SELECT id, partition_key FROM apus_workflow_keys").map(\.values)
        #expect(keys == [[.text("/a%2Fb/post/box"), .text("a/b")]])
    }

    @Test func `a job that a migration has enqueued runs once the component does`() async throws {
        try await Office.test(startingAt: Date(timeIntervalSinceNow: 3_600)) { app in
            try await app.settled()
            let posted = try await app.database(of: Letters.self).query("SELECT text FROM posted", as: String.self)
            #expect(posted == ["final"])
        }
    }
}
