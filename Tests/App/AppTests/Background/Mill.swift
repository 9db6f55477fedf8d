import ApusPrimitives
import ApusTesting

/// An application whose jobs and workflows have limits. Each attempt notes its beginning and its end.
struct Mill: App {
    static let components: [any Component.Type] = [Grinder.self]

    struct Sack: Codable, PartitionKeyed {
        var name: String
        var tenant = ""
        /// How long the attempt sleeps. It ignores no cancellation.
        var seconds = 0
        /// Whether the attempt enqueues the sack `next` under its own key before it sleeps.
        var hasSuccessor = false

        var partitionKey: String { "mill" }
    }

    struct Delivery: Codable, PartitionKeyed {
        let kind: String
        let sacks: [Sack]
        var key: String?
        var keeps = false
        var priority = 0
        var delaySeconds = 0

        var partitionKey: String { "mill" }
    }

    struct Grinder: Component {
        static let migrations =
            BackgroundTables.migrations + [
                SQLMigration(
                    "1",
                    statements: ["CREATE TABLE marks (mill TEXT NOT NULL, place BIGINT NOT NULL, entry TEXT NOT NULL)"])
            ]
        static let partitionKey: PartitionKey? = .input(tables: ["marks": "mill"])
        static let deliver = RPCMethod<Delivery, [Bool]>("Grinder.Deliver", .other)

        static let kinds: [JobKind<Sack>] = [
            JobKind("plain"), JobKind("single", maxConcurrent: 1),
            JobKind("fair", maxConcurrent: 1, tenant: \.tenant),
            JobKind("shared", tenant: \.tenant, maxConcurrentPerTenant: 2),
            JobKind("paced", rate: RunRate(2, per: .seconds(10))),
        ]

        static func kind(_ name: String) -> JobKind<Sack> { kinds.first { $0.name == name }! }

        static func build(_ app: ComponentContext) {
            @Sendable func mark(_ entry: String) async throws {
                try await app.database.execute(
                    "INSERT INTO marks SELECT 'mill', COALESCE(MAX(place), 0) + 1, \(entry) FROM marks")
            }
            @Sendable func grind(_ sack: Sack) async throws {
                try await mark("+\(sack.name)")
                if sack.seconds > 0 { try await app.time.sleep(for: .seconds(sack.seconds)) }
                try await mark("-\(sack.name)")
            }
            for kind in kinds {
                app.job(kind) { sack, _ in
                    if sack.hasSuccessor {
                        _ = try await app.database.transaction {
                            try app.enqueue(kind, Sack(name: "next"), key: "k", ifExists: .keep, in: $0)
                        }
                    }
                    try await grind(sack)
                }
            }
            let milling = app.workflow(
                Workflow("milling") { (sack: Sack, step) -> Void in
                    try await step("grind", timeout: .seconds(60)) { try await grind(sack) }
                }, maxConcurrent: 1, tenant: \.tenant)
            app.expose(deliver, to: .anyone) { delivery in
                try await app.database.transaction { sql in
                    try delivery.sacks.map { sack in
                        if delivery.kind == "milling" {
                            return try milling.start(id: sack.name, sack, priority: delivery.priority, in: sql)
                        }
                        return try app.enqueue(
                            kind(delivery.kind), sack, key: delivery.key ?? sack.name,
                            ifExists: delivery.keeps ? .keep : .replace,
                            delay: .seconds(delivery.delaySeconds), priority: delivery.priority, in: sql)
                    }
                }
            }
        }
    }
}

extension Mill.Sack {
    /// Returns the sacks `a1`, `a2` and so on of the tenant `a`.
    static func all(_ count: Int, of tenant: String, seconds: Int = 0) -> [Mill.Sack] {
        (1...count).map { Mill.Sack(name: "\(tenant)\($0)", tenant: tenant, seconds: seconds) }
    }
}

extension SQLDatabase {
    func marks() async throws -> [String] { try await query("SELECT entry FROM marks ORDER BY place", as: String.self) }
}
