import ApusTesting
import Testing

struct DuplicateKeySagaTests {
    private struct Store: App {
        static let components: [any Component.Type] = [Receipts.self, Sales.self]
    }

    /// Its first receipt gets a number that is taken.
    private struct Receipts: Component {
        static let migrations = [
            SQLMigration(
                "1",
                statements: [
                    "CREATE TABLE attempts (id BIGINT)", "CREATE TABLE receipts (number BIGINT PRIMARY KEY)",
                    "INSERT INTO receipts VALUES (1)",
                ])
        ]
        static let issue = RPCMethod<NoContent, Int>("Receipts.Issue", .idempotent)

        static func build(_ app: ComponentContext) {
            app.serve(issue) { _ in
                try await app.database.execute("INSERT INTO attempts VALUES (0)")
                return try await app.database.execute("INSERT INTO receipts SELECT COUNT(*) FROM attempts")
            }
        }
    }

    private struct Sales: Component {
        static let sell = RPCMethod<String, SagaOutcome>("Sales.Sell", .idempotent)

        static func build(_ app: ComponentContext) {
            let receipts = app.peer(Receipts.self)
            let saga = app.saga(
                "sell", of: String.self,
                steps: [.task("receipt") { _, _ in _ = try await receipts.call(Receipts.issue, NoContent()) }])
            app.expose(sell, to: .users) { id in try await saga.run(id: id, id) }
        }
    }

    @Test func `a step is repeated after a duplicate key at a peer`() async throws {
        try await Store.test(logLevel: .error) { app in
            _ = try await app.call(Sales.sell, "1", as: "ada")
            try await app.settled()
            let receipts = try await app.database(of: Receipts.self).query("SELECT number FROM receipts")
            #expect(receipts.count == 2)
        }
    }
}
