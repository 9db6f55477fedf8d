import ApusCluster
import ApusPostgres
import ApusPrimitives
import ApusRuntime
import ArgumentParser
import Foundation

@testable import ApusApp
@testable import shop

/// The settings with which a test starts the shop in its own process.
struct ShopStart: Sendable {
    /// Replaces the `run` command behind the real flags.
    private struct Planning: AsyncParsableCommand {
        @TaskLocal static var result = Locked<RunPlan?>(nil)

        func run() async throws {
            let plan = try await RunPlan(Shop.self)
            Self.result.withLock { $0 = plan }
        }
    }

    var data: URL
    var database: PostgresAddress?
    var variables: [String: String] = ["APUS_PORT": "0"]
    var clock = WallClock.system

    var dataSettings: DataSettings {
        var settings = DataSettings(directory: data)
        settings.database = database
        return settings
    }

    var location: DataLocation { dataSettings.location }

    /// Returns the plan that `shop run` derives from flags and variables.
    static func plan(_ flags: [String] = [], _ variables: [String: String] = [:]) async throws -> RunPlan {
        typealias Run = FlaggedCommand<Planning, InstanceFlags, DataOptions, ProcessFlags>
        let result = Locked<RunPlan?>(nil)
        try await Planning.$result.withValue(result) {
            try await AppVariables(variables).apply {
                var command = try Run.parse(flags)
                try await command.run()
            }
        }
        return result.withLock { $0 }!
    }

    /// Opens the data as a start does.
    func migrate() async throws { _ = try await plan().migrate(logger: Logger(label: "test")) }

    /// Creates a shop without orders or partitions, with the databases that `--order-shards` of 0.3.0 has left.
    func createShards(_ count: Int) async throws {
        let process = try await plan()
        try await AppData(process.layout, settings: process.runtime.data, opening: process.parts, logger: .silent)
            .close()
        let first = try await StoredDatabase(ShopPart.order.schema, of: .shop, at: location)
        defer { first.close() }
        try await first.migrate(adding: OrderShards.migrations)
        for number in 2...count {
            let shard = try await first.openShard(number, creates: true)
            defer { shard.close() }
            try await shard.migrate(adding: OrderShards.migrations)
        }
        try await first.database.execute("INSERT INTO order_shards VALUES (\(count), '', 1)")
        try await first.database.execute(
            "ALTER TABLE orders ADD COLUMN fence BIGINT CHECK (slot <> 0 OR user_id <= '')")
        try await recordDatabases()
    }

    /// Makes all existing copies of the databases older ones, as a running shop does.
    func recordDatabases() async throws {
        let databases = try await DatabaseSet(.shop, startingAt: location)
        defer { databases.close() }
        try await DataRecord(.shop, of: dataSettings)
            .advance(databases.all.map { ComponentDatabase($0, logger: Logger(label: "test")) })
    }

    /// Builds the process. The caller runs its services, and closes its `runtime`.
    func process(logger: Logger) async throws -> RunningProcess { try await RunningProcess(plan(), logger: logger) }

    private func plan() async throws -> RunPlan {
        var all = variables
        all["APUS_DATA"] = data.path
        all["DATABASE_URL"] = database?.secretURL
        var plan = try await Self.plan([], all)
        plan.runtime.clock = clock
        return plan
    }
}

extension RunningProcess {
    var runtime: AppRuntime { assembly.runtime }

    /// Waits for the gateway.
    var url: String { get async throws { try await runtime.immediateContext.cluster.publicURL.text } }
}

extension ShopPart {
    var migrations: [SQLMigration] { schema.migrations }
}
