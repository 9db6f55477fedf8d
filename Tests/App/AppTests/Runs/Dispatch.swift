import ApusApp

/// An application with each type of run, and an admin page. Its work fails until `repair` has been called for its key.
struct Dispatch: App {
    static let components: [any Component.Type] = [Parcels.self]

    struct Order: Codable, PartitionKeyed {
        let partitionKey: String
        var command: String = ""
        var id: RunIdentifier?
        var text: String?
    }

    struct Parcels: Component {
        static let migrations =
            BackgroundTables.migrations + [
                SQLMigration("1", statements: ["CREATE TABLE notes (sender TEXT NOT NULL, entry TEXT NOT NULL)"])
            ]
        static let partitionKey: PartitionKey? = .input(tables: ["notes": "sender"])
        static let act = RPCMethod<Order, NoContent>("Parcels.Act", .other)
        static let list = RPCMethod<Order, RunList>("Parcels.List", .safe)
        static let inspect = RPCMethod<Order, [RunDetails]>("Parcels.Inspect", .safe)

        static let label = JobKind<Order>(
            "label", retry: RetryPolicy(maxAttempts: 2, baseDelay: .milliseconds(1)), tenant: { $0.partitionKey })
        static let remind = JobKind<Order>("remind")
        static let signed = WorkflowSignal<String>("signed")

        static func build(_ app: ComponentContext) {
            @Sendable func note(_ entry: String, _ order: Order) async throws {
                try await app.database.execute("INSERT INTO notes VALUES (\(order.partitionKey), \(entry))")
            }
            @Sendable func isRepaired(_ order: Order) async throws -> Bool {
                try await !app.database.query(
                    "SELECT 1 FROM notes WHERE sender = \(order.partitionKey) AND entry = 'repaired'"
                ).isEmpty
            }
            app.job(label) { order, _ in
                try await note("label", order)
                guard try await isRepaired(order) else { throw AppError("no paper") }
            }
            app.job(remind) { order, _ in try await note("remind", order) }
            let ship = app.workflow(
                Workflow("ship") { (order: Order, step) -> String in
                    let weight: Int = try await step("weigh") {
                        try await note("weigh", order)
                        return 7
                    }
                    try await step("book") { () -> Void in
                        guard try await isRepaired(order) else { throw WorkflowAbort("no carrier") }
                    }
                    return "\(weight) kg"
                })
            let sign = app.workflow(
                Workflow("sign") { (_: Order, step) -> String in
                    try await step.wait(for: WorkflowSignal<String>("arrived"))
                })
            let pay = app.saga("pay", of: Int.self, steps: [SagaStep("charge") { _, _ in }])

            app.expose(act, to: .anyone) { order in
                let key: String = order.text ?? "1"
                switch (order.command, order.id) {
                case ("retry", let id?): try await app.runs.retry(id, reason: "repaired")
                case ("resume", let id?): try await app.runs.resume(id, fromStep: key, reason: "repaired")
                case ("cancel", let id?): try await app.runs.cancel(id, reason: "not needed")
                case ("pause", let id?): try await app.runs.pause(kind: id.kind)
                case ("unpause", let id?): try await app.runs.unpause(kind: id.kind)
                case ("repair", _): try await note("repaired", order)
                case ("pay", _): try await pay.start(id: key, 12)
                default:
                    try await app.database.transaction { sql in
                        switch order.command {
                        case "label": try app.enqueue(label, order, key: "1", in: sql)
                        case "remind": try app.enqueue(remind, order, key: "1", delay: .seconds(86_400), in: sql)
                        case "ship": _ = try ship.start(id: "1", order, in: sql)
                        default:
                            _ = try sign.start(id: "1", order, in: sql)
                            _ = try sign.send(signed, key, to: "1", in: sql)
                        }
                    }
                }
                return NoContent()
            }
            app.expose(list, to: .anyone) { order in
                try await app.runs.list(
                    kind: order.id?.kind, status: RunStatus(rawValue: order.command),
                    partitionKey: order.id?.partitionKey, limit: 3, after: order.text)
            }
            app.expose(inspect, to: .anyone) { order in
                guard let id = order.id, let details = try await app.runs.details(of: id) else { return [] }
                return [details]
            }
        }
    }
}
