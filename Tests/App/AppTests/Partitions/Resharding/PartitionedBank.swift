import ApusCoordination
import ApusKV
import ApusPostgres
import ApusPrimitives
import ArgumentParser
import Foundation
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// An application with every kind of partitioned table, whose partitions one process owns.
final class PartitionedBank: Sendable {
    private struct State {
        var partitions: [Int: Partition] = [:]
        var output: String = ""
        var holdsSwitches: Bool = false
    }

    let layout: DataLayout
    let settings: DataSettings
    let directory: TemporaryDirectory
    private let state: Locked<State> = Locked(State())

    /// All that `reshard` has reported.
    var output: String { state.withLock { $0.output } }

    init(onServer: Bool, isPartitioned: Bool = true, database: String? = nil) async throws {
        var accounts = DatabaseSchema(
            "accounts",
            creating: [
                "CREATE TABLE balances (owner TEXT PRIMARY KEY, total BIGINT NOT NULL)",
                "INSERT INTO balances VALUES ('seeded', 0)",
                "CREATE TABLE deposits (id BIGINT PRIMARY KEY, owner TEXT)",
                "CREATE TABLE coins (deposit BIGINT PRIMARY KEY REFERENCES deposits (id), image BLOB)",
            ])
        accounts.partitioning = .init(tables: [
            PartitionedTables("balances", id: "owner", key: .column("owner")),
            PartitionedTables("deposits", id: "id", key: .column("owner"), children: ["coins": "deposit"]),
            PartitionedTables("absent", id: "id", key: .everywhere),
        ])
        var receipts = DatabaseSchema("receipts", creating: ["CREATE TABLE receipts (id BIGINT PRIMARY KEY)"])
        receipts.partitioning = .init(tables: [
            PartitionedTables("receipts", id: "id", key: .parent(component: "accounts", table: "deposits"))
        ])
        receipts.partitioning?.migrations = Outbox.migrations
        var fixture = try await DataFixture([accounts, receipts], onServer: onServer)
        fixture.settings.isPartitioned = isPartitioned
        if let database { fixture.settings.database = try PostgresAddress(database) }
        layout = fixture.layout
        settings = fixture.settings
        directory = fixture.directory
    }

    /// Runs other schemas than the bank's. Two values with one fixture are two versions of an application.
    init(_ fixture: DataFixture) {
        var settings: DataSettings = fixture.settings
        settings.isPartitioned = true
        self.settings = settings
        layout = fixture.layout
        directory = fixture.directory
    }

    func run(_ body: (AppRuntime) async throws -> Void) async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let instances: [ComponentInstance] = layout.schemas.map { ComponentInstance($0.name) }
        let runtime = try await AppRuntime(
            layout, subscriptions: [], settings: RuntimeSettings(instances: instances, data: settings), logger: logger)
        // A start clears the registry.
        if state.withLock({ $0.holdsSwitches }) { try await holdSwitches(true, in: runtime) }
        let owner: (any Service)? = runtime.partitionOwner { [self] runtime, instances in
            let partition: Partition = try #require(runtime.partition)
            let serving = PeriodicWork(name: "serving", pause: { .seconds(3_600) }, logger: logger) { [self] in
                state.withLock { $0.partitions[partition.number] = partition }
            }
            for instance in instances { try await runtime.add(instance) { $0.run([serving]) } }
        }
        let services = ServiceGroup(services: runtime.sharedServices + [owner].compactMap { $0 }, logger: logger)
        let running = Task { try await services.run() }
        var failure: (any Error)?
        do { try await body(runtime) } catch { failure = error }
        running.cancel()
        _ = await running.result
        await runtime.close()
        state.withLock { $0.partitions = [:] }
        if let failure { throw failure }
    }

    func partition(_ number: Int, after epoch: Int64 = 0) async throws -> Partition {
        try await eventually { state.withLock { $0.partitions[number]?.epoch ?? 0 } > epoch }
        return try #require(state.withLock { $0.partitions[number] })
    }

    /// Lets targets copy, but no slot switch, as a process without partitions does. It lasts across runs.
    func holdSwitches(_ isHeld: Bool, in runtime: AppRuntime) async throws {
        state.withLock { $0.holdsSwitches = isHeld }
        let old = ServiceInstance(service: "receipts", id: "receipts-old", host: "127.0.0.1", port: 1)
        if isHeld {
            _ = try await runtime.store.put(old.key, Bytes(Array(JSONEncoder().encode(old))))
        } else {
            _ = try await runtime.store.delete(DeleteRangeRequest(.key(old.key)))
        }
    }

    /// Stops the owner without draining it, and waits for its successor.
    func restart(_ number: Int) async throws {
        let old: Partition = try await partition(number)
        old.fence.lost.send()
        _ = try await partition(number, after: old.epoch)
    }

    func reshard(_ arguments: String...) async throws {
        try await Deadline.within(.seconds(120)) { [self] in
            try await layout.reshard(settings, ReshardOptions.parse(arguments)) { line in
                state.withLock { $0.output += line + "\n" }
            }
        }
    }

    /// Commits the statements at the partition of the key. They must be idempotent, because they are retried.
    func write(_ statements: [SQLQuery], to component: String = "accounts", for key: String) async throws {
        try await eventually {
            for partition in state.withLock({ Array($0.partitions.values) }) where partition.serves(key) {
                let done: Void? = try? await partition.withKey(key) {
                    try await partition.database(of: component)?.transaction { try $0.execute(each: statements) }
                }
                if done != nil { return true }
            }
            return false
        }
    }

    /// Runs a statement at one partition, and returns its rows.
    @discardableResult
    func query(_ statement: SQLQuery, in component: String = "accounts", at number: Int) async throws -> [SQLRow] {
        let database: ComponentDatabase? = try await partition(number).database(of: component)
        return try await #require(database).transaction { try $0.query(statement) }
    }

    static func key(inSlot slot: Int) -> String {
        (0...).lazy.map { "key \($0)" }.first { PartitionRoute.slot(of: $0) == slot } ?? ""
    }
}
