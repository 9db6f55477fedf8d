import ApusCRDT
import ApusCache
import ApusConsistency
import ApusCoordination
import ApusPostgres
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ConsistencyConformance
import Logging
import NIOCore
import NIOPosix
import TestSupport
import TestTiers
import Testing

struct ConformanceTests {
    private func check(_ writer: any ConsistentStore, _ reader: any ConsistentStore) async {
        for check in ConsistencyConformance.checks {
            await #expect(throws: Never.self, "\(check)") { try await check.run(writer: writer, reader: reader) }
        }
    }

    @Test func `the control plane conforms, and so do caches in front of it`() async {
        let keys = ControlPlaneKeys(EmbeddedStore(), prefix: "keys/")
        await check(keys, keys)
        func cached() -> CachedKeys {
            CachedKeys(keys, cache: EmbeddedCacheStore(), prefix: "", ttl: .milliseconds(50))
        }
        await check(cached(), cached())
    }

    @Test func `SQLite conforms`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(SQLKeys.migrations)
        await check(SQLKeys("test", primary: database), SQLKeys("test", primary: database))
    }

    @Test(.tags(.system)) func `PostgreSQL with a streaming replica conforms`() async throws {
        let pair = try await PostgresPair()
        defer { pair.close() }
        await check(pair.keys(), pair.keys())
    }

    @Test(.tags(.system)) func `CRDTs conform between PostgreSQL and SQLite, over sockets`() async throws {
        typealias Store = CRDTStore<LWWRegister<Bytes>>
        let postgres = try await PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase()))
        defer { postgres.close() }
        let databases: [any SQLDatabase] = [postgres, try SQLiteDatabase.inMemory()]
        let ports = try await freePorts(3)
        var (settings, stores) = (CRDTStoreSettings(), [Store]())
        settings.interval = .milliseconds(10)
        for (index, database) in databases.enumerated() {
            try await database.migrate(Store.migrations)
            // Nobody listens at the first address.
            let peer = CRDTPeer("other", addresses: [("127.0.0.1", ports[2]), ("127.0.0.1", ports[1 - index])])
            stores.append(Store("test", database: database, peers: [peer], settings: settings, logger: .silent))
        }
        await withThrowingTaskGroup(of: Void.self) { group in
            for (store, port) in zip(stores, ports) {
                group.addTask { try await FrameServer([store.service]).run(port: port) }
                group.addTask { try await store.run() }
            }
            await check(stores[0], stores[1])
            await check(stores[1], stores[0])
            group.cancelAll()
        }
        #expect(try await !stores[0].collect())
    }

    @Test func `text that is no token is rejected`() {
        let many = (0...SessionToken.maxSources).map { "s\($0).1" }
        for text in [
            "a", "a.", ".1", "a.-1", "a.1_", "a.1_a.2", "ä.1", "a.1.2", "a.99999999999999999999",
            many.joined(separator: "_"),
        ] {
            #expect(SessionToken(text) == nil, "\(text)")
        }
        #expect(SessionToken(many.dropLast().joined(separator: "_"))?.positions.count == SessionToken.maxSources)
    }
}

/// A primary and its streaming replica.
struct PostgresPair {
    let primary: PostgresServer
    let replica: PostgresServer
    private let databases: [PostgresDatabase]

    init() async throws {
        primary = try await PostgresServer()
        let writable = try await PostgresDatabase(PostgresAddress(primary.url()))
        try await writable.migrate(SQLKeys.migrations)
        replica = try await PostgresServer(replicating: primary)
        databases = [
            writable, try await PostgresDatabase(PostgresAddress(replica.url() + "?target_session_attrs=standby")),
        ]
    }

    func keys(time: TimeSource = .continuous) -> SQLKeys {
        SQLKeys("test", primary: databases[0], replicas: [databases[1]], timeout: .seconds(60), time: time)
    }

    func close() { for database in databases { database.close() } }
}
