import ApusCoordination
import ApusKV
import ApusMessaging
import ApusObservability
import ApusPostgres
import ApusPostgresBroker
import ApusPostgresStore
import ApusPrimitives
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// The readiness and the engines of a process whose connections are silent or busy.
@Suite(.tags(.system), .timeLimit(.minutes(5))) struct StalledDatabaseTests {
    private let group = ConsumerGroup("g", topic: "t")
    private var data: DataFixture

    init() async throws {
        data = try await DataFixture([DatabaseSchema("notes")], onServer: false)
        data.settings.maxConnections = 6
    }

    private mutating func connect(with fault: String) async throws -> FaultyProxy {
        let server = try await PostgresServer.shared
        let name = try await String(server.newDatabase().split(separator: "/").last ?? "")
        let proxy = try await FaultyProxy(before: server.port, fault: fault)
        data.settings.database = try PostgresAddress(proxy.url(name) + "?sslmode=disable&connect_timeout=60")
        return proxy
    }

    private func withEngines(_ body: (PostgresEngines) async throws -> Void) async throws {
        let engines = try await PostgresEngines.open(data.layout, settings: data.settings, logger: .silent)
        defer { engines.close() }
        try await engines.broker.declare(Topic("t", partitions: 1))
        try await engines.broker.declare(group)
        try await body(engines)
    }

    @Test mutating func `a process is not ready while its pooler serves nothing, and is ready afterwards`() async throws
    {
        let proxy = try await connect(with: "silent")
        defer { proxy.stop() }
        try await data.run { database in
            #expect(await database.status() == .up)
            proxy.freeze()
            defer { proxy.thaw() }
            try await eventually(within: .seconds(45)) { await database.status() != .up }
            #expect(await database.status() == .down("the database does not respond"))
            proxy.thaw()
            try await eventually { await database.status() == .up }
        }
    }

    @Test mutating func `a process stays ready while a move keeps all writers out`() async throws {
        data.settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase())
        try await data.run { database in
            let move = try await HeldTransaction.begin(at: try #require(database.current), writes: true)
            defer { move.rollBack() }
            // Each of these waits a second for the turn, so together they outlast the limit on silence.
            for _ in 0..<8 { #expect(await database.status() == .up) }
        }
    }

    @Test mutating func `the broker renews its partitions while slow calls have the shared connections`() async throws {
        data.settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let observer = try await PostgresDatabase(try #require(data.settings.database))
        defer { observer.close() }
        func number(_ query: SQLQuery) async throws -> Int64 { try await observer.query(query)[0].decode(at: 0) }
        let expiry: SQLQuery = "SELECT MAX(expires_ms) FROM \(raw: data.layout.enginesSchema).apus_broker_members"
        try await withEngines { [group] engines in
            try await engines.broker.withConsumer(of: group, credit: 1) { _ in
                let slow = (0..<8).map { _ in
                    Task.immediate { try await engines.database.pipeline(["SELECT pg_sleep(600)"], writes: false) }
                }
                defer { for task in slow { task.cancel() } }
                // The first change may be that of a heartbeat from before the slow calls.
                for _ in 0..<2 {
                    let before = try await number(expiry)
                    try await eventually { try await number(expiry) > before }
                }
            }
        }
    }

    @Test(.tags(.prove))
    mutating func `the store, the broker and the listener replace connections that have gone silent`()
        async throws
    {
        let proxy = try await connect(with: "silent")
        defer { proxy.stop() }
        try await withEngines { [group] engines in
            let payloads = Locked<[String?]>([])
            let listener = Task {
                try await engines.database.changes(on: "news", pollingEvery: .seconds(600)) { payload in
                    payloads.withLock { $0.append(payload) }
                }
            }
            defer { listener.cancel() }
            @Sendable func notify(_ payload: String) async throws {
                try await eventually(within: .seconds(120)) {
                    _ = try? await Deadline.within(.seconds(2)) {
                        try await engines.database.pipeline(["SELECT pg_notify('news', \(payload))"], writes: true)
                    }
                    return payloads.withLock { $0.contains(payload) }
                }
            }
            try await notify("before")
            let lease = try await engines.store.grantLease(ttlSeconds: 600)
            try await engines.broker.withConsumer(of: group, credit: 1) { consumer in
                _ = try? await Deadline.within(.seconds(1)) {
                    try await engines.database.query("SELECT \(FaultyProxy.trigger)")
                }
                async let renewed: Void = eventually(within: .seconds(120)) {
                    (try? await engines.store.keepAlive(lease.id)) != nil
                }
                try await notify("after")
                try await renewed
                try await eventually(within: .seconds(120)) {
                    (try? await Deadline.within(.seconds(2)) {
                        try await engines.broker.publish(Message(body: [1]), to: "t")
                    }) != nil
                }
                try await eventually(within: .seconds(120)) { (try? await consumer.receive())?.isEmpty == false }
            }
        }
    }
}
