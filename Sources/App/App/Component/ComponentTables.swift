import ApusPrimitives
import ApusRuntime

/// The tables that Apus keeps in the database of every component.
enum ComponentTables {
    static let migrations: [SQLMigration] =
        SagaCoordinator.migrations + [SagaCoordinator.compactMigration] + Barrier.migrations + Outbox.migrations
        + Inbox.migrations + [own, Outbox.setAsideMigration, SagaIDPurge.migration] + WorkflowWorker.migrations

    private static let own: SQLMigration = SQLMigration(
        "1 tables", group: "apus.app",
        statements: [
            "CREATE TABLE apus_saga_ids (id TEXT PRIMARY KEY, fingerprint TEXT NOT NULL)",
            "CREATE TABLE apus_jobs (name TEXT PRIMARY KEY, started_at_ms BIGINT NOT NULL)",
            """
            CREATE TABLE apus_requests (
                id TEXT PRIMARY KEY, fingerprint TEXT NOT NULL, response BLOB, at_ms BIGINT NOT NULL)
            """,
            "CREATE INDEX apus_requests_at ON apus_requests (at_ms)",
        ])

    private static let requestRetention: Duration = .seconds(7 * 86_400)
    /// The age, by the `PurgeClock`, at which the rows of inboxes and barriers are deleted.
    static let deduplicationRetention: Duration = .seconds(90 * 86_400)

    static func schedulePurge(in app: ComponentContext, subscriptions: [EventSubscription]) {
        SagaIDPurge.schedule(in: app)
        let hasKeys = app.partitionKey != nil
        let streams: StreamLog? = app.parts.streamHub?.log
        let caches: CacheLog? = app.parts.cacheFollower?.log
        app.every(.seconds(3_600), "apus.purge") { [database = app.database, clock = app.clock] in
            try await streams?.purge()
            try await caches?.purge()
            guard let lag = try await PurgeClock.advance(to: clock.milliseconds, in: database) else { return }
            let oldest = clock.milliseconds - (requestRetention + lag).milliseconds
            try await database.purge(
                "apus_requests", keys: ["id"], by: "at_ms", content: "response", where: "at_ms < \(oldest)")
            let age: Duration = deduplicationRetention + lag
            try await Barrier.forgetWithActions(olderThan: age, in: database)
            if hasKeys {
                let oldest = clock.milliseconds - age.milliseconds
                try await database.purge("apus_keyed_inbox", keys: ["id"], by: "at_ms", where: "at_ms < \(oldest)")
            }
            for subscription in subscriptions {
                try await Inbox(of: subscription.group, in: database).forget(olderThan: age)
            }
        }
    }
}

extension ComponentContext {
    /// The first declaration that needs `ComponentTables`, in the words of an error.
    var userOfStandardTables: String? {
        if partitionKey != nil { return "a `partitionKey`" }
        if parts.handlers.contains(where: \.isTransactional) { return "a handler with an inbox" }
        if parts.hasBarrierSteps { return "a step with a barrier" }
        if !parts.streams.isEmpty { return "a stream" }
        if parts.cacheFollower != nil { return "a cache" }
        return parts.names.first { $0.hasPrefix("the job ") || $0.hasPrefix("the saga ") }
    }
}
