import ApusCache
import ApusChannels
import ApusCoordination
import ApusPrimitives
import ApusRuntime
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Two instances on one database and a manual clock. They get no notification unless a test runs their services.
struct CacheLagTests {
    private struct Instance {
        let app: ComponentContext
        let roles: Guild.Roles
        /// Runs between the query of a load and its return.
        let afterQuery: Locked<Signal<Void>?>
        let loads: Locked<Int>

        func set(_ role: String?, of name: String = "ada", invalidates: Bool = true) async throws {
            try await app.database.transaction {
                try $0.setRole(role, of: name, invalidating: invalidates ? roles : nil)
            }
        }

        func role(of name: String = "ada") async throws -> String? { try await roles.value(for: name) }
    }

    private let time = ManualTime()

    private func withPair(
        onServer: Bool = false, maxLag: Duration = .seconds(1), maxEntries: Int = 100,
        variables: [String: String] = [:], _ body: (Instance, Instance, ComponentDatabase) async throws -> Void
    ) async throws {
        let schema = DatabaseSchema("roster", migrations: Guild.Roster.allMigrations)
        try await DataFixture([schema], onServer: onServer).run { database in
            func makeInstance() throws -> Instance {
                var environment = ComponentEnvironment(
                    instance: ComponentInstance("roster"), components: [], database: database, store: EmbeddedStore(),
                    logger: Logger(label: "test"))
                environment.time = time.source
                environment.secrets = SecretSource(variables)
                let app = ComponentContext(environment)
                let (gate, loads) = (Locked<Signal<Void>?>(nil), Locked(0))
                let roles: Guild.Roles = app.cache(
                    "roles", ttl: .seconds(3_600), maxEntries: maxEntries, maxLag: maxLag
                ) {
                    let role = try await database.role(of: $0)
                    let held = gate.withLock { $0.take() }
                    loads.withLock { $0 += 1 }
                    try await held?.value
                    return role
                }
                try app.finishBuilding()
                return Instance(app: app, roles: roles, afterQuery: gate, loads: loads)
            }
            let (writer, reader) = (try makeInstance(), try makeInstance())
            for name in ["ada", "bob"] { try await writer.set("admin", of: name) }
            for instance in [writer, reader] {
                for name in ["ada", "bob"] { #expect(try await instance.role(of: name) == "admin") }
            }
            try await body(writer, reader, database)
        }
    }

    private func expectLagOfOneSecond(onServer: Bool) async throws {
        try await withPair(onServer: onServer) { writer, reader, _ in
            try await writer.set("guest", of: "bob", invalidates: false)
            try await writer.set(nil)
            #expect(try await writer.role() == nil)
            #expect(try await reader.role() == "admin")
            time.advance(by: .seconds(1))
            #expect(try await reader.role() == nil)
            #expect(try await reader.role(of: "bob") == "admin")

            try await writer.roles.invalidateAll()
            #expect(try await writer.role(of: "bob") == "guest")
            time.advance(by: .seconds(1))
            #expect(try await reader.role(of: "bob") == "guest")
        }
    }

    /// The clock stands still, so only a notification can make the reader check the log.
    private func expectNotification(onServer: Bool, variables: [String: String] = [:]) async throws {
        try await withPair(onServer: onServer, variables: variables) { writer, reader, _ in
            let tasks = (writer.app.parts.services + reader.app.parts.services).map { service in
                Task { try await service.run() }
            }
            defer { for task in tasks { task.cancel() } }
            // It is repeated because the reader may not be listening yet.
            try await eventually {
                try await writer.set(nil)
                return try await reader.role() == nil
            }
        }
    }

    @Test func `the writer reads its write, and the other instance does after the lag`() async throws {
        try await expectLagOfOneSecond(onServer: false)
    }

    @Test(.tags(.system)) func `the lag is the same on PostgreSQL`() async throws {
        try await expectLagOfOneSecond(onServer: true)
    }

    @Test(.tags(.system)) func `a notification of PostgreSQL ends the lag`() async throws {
        try await expectNotification(onServer: true)
    }

    @Test(.tags(.system)) func `a notification through Redis ends the lag`() async throws {
        let redis = try await RedisServer()
        try await expectNotification(onServer: false, variables: ["REDIS_URL": redis.url])
        try await redis.kill()
    }

    @Test func `an invalid URL of Redis ends the start`() async throws {
        await expectAppError("REDIS_URL: ") {
            try await withPair(variables: ["REDIS_URL": "http://127.0.0.1"]) { _, _, _ in }
        }
    }

    @Test func `without a lag, every read sees every commit`() async throws {
        try await withPair(maxLag: .zero) { writer, reader, _ in
            try await writer.set("guest", of: "bob", invalidates: false)
            try await writer.set(nil)
            #expect(try await reader.role() == nil)
            #expect(try await reader.role(of: "bob") == "admin")
        }
    }

    @Test func `a rollback invalidates nothing elsewhere`() async throws {
        try await withPair(maxLag: .zero) { writer, reader, database throws in
            try? await database.transaction { sql in
                try sql.setRole(nil, of: "ada", invalidating: writer.roles)
                throw CancellationError()
            }
            #expect(try await writer.role() == "admin")
            #expect(try await reader.role() == "admin")
            #expect(reader.loads.withLock { $0 } == 2)
        }
    }

    @Test(arguments: [false, true])
    func `a load that races with an invalidation is not kept`(isOwn: Bool) async throws {
        try await withPair { writer, reader, _ in
            let (instance, gate) = (isOwn ? writer : reader, Signal<Void>())
            instance.afterQuery.withLock { $0 = gate }
            async let early = instance.role(of: "cy")
            try await eventually { instance.loads.withLock { $0 } == 3 }
            try await writer.set("guest", of: "cy")
            if !isOwn { time.advance(by: .seconds(1)) }
            #expect(try await instance.role(of: "cy") == "guest")
            gate.send()
            #expect(try await early == nil)
            #expect(try await instance.role(of: "cy") == "guest")
        }
    }

    @Test func `an instance without its database serves from memory only within the lag`() async throws {
        try await withPair { _, reader, database throws in
            database.close()
            #expect(try await reader.role() == "admin")
            time.advance(by: .seconds(1))
            await #expect(throws: SQLError.self) { try await reader.role() }
        }
    }

    @Test func `an instance that cannot find its position empties its cache`() async throws {
        try await withPair(maxLag: .zero) { writer, reader, database in
            // This is what a restore of an older backup leaves.
            try await writer.set("guest", invalidates: false)
            try await database.execute("DELETE FROM apus_cache_log")
            #expect(try await reader.role() == "guest")
        }
    }

    @Test(arguments: [0, 1]) func `an instance that is more than a page behind empties its cache`(excess: Int)
        async throws
    {
        try await withPair(maxLag: .zero) { writer, reader, database in
            try await database.transaction { sql in
                try sql.setRole("guest", of: "ada", invalidating: nil)
                for number in 0..<CacheLog.maxPageRows + excess { try writer.roles.invalidate("\(number)", in: sql) }
            }
            #expect(try await reader.role() == (excess == 0 ? "admin" : "guest"))
        }
    }

    @Test func `a key that another version has written in another form empties the cache`() async throws {
        try await withPair(maxLag: .zero) { writer, reader, database in
            try await database.transaction { sql in
                try sql.setRole(nil, of: "ada", invalidating: nil)
                try writer.roles.follower?.log.append(.init(cache: "roles", key: #"{"name":"ada"}"#), in: sql)
            }
            #expect(try await reader.role() == nil)
        }
    }

    @Test func `the number of entries and the length of keys are bounded`() async throws {
        try await withPair(maxEntries: 10) { _, reader, _ in
            for number in 0..<100 { _ = try await reader.role(of: "\(number)") }
            #expect(reader.roles.entries.statistics.count <= 10)
            for _ in 1...2 { _ = try await reader.role(of: String(repeating: "a", count: 1_023)) }
            #expect(reader.loads.withLock { $0 } == 104)
        }
    }

    @Test(.tags(.system)) func `bodies that share a transaction invalidate at its end`() async throws {
        try await withPair(onServer: true) { writer, reader, database in
            let names = (0..<20).map { "member \($0)" }
            for name in names { #expect(try await reader.role(of: name) == nil) }
            let ends = Locked<[Bool]>([])
            try await names.mapConcurrently { name in
                _ = try await writer.role(of: name)
                _ = try await writer.app.once("join", key: name.filter(\.isNumber), for: name) { sql in
                    ends.withLock { $0.append(TransactionEnd.current != nil) }
                    try sql.setRole("guest", of: name, invalidating: writer.roles)
                    return name
                }
                #expect(try await writer.role(of: name) == "guest")
            }
            #expect(!ends.withLock { $0 }.contains(false))
            time.advance(by: .seconds(1))
            for name in names { #expect(try await reader.role(of: name) == "guest") }
        }
    }

    @Test(.tags(.system)) func `an invalidation whose transaction is overtaken is not missed`() async throws {
        try await withPair(onServer: true, maxLag: .zero) { writer, reader, database in
            let slow = try await SlowTransaction.start(in: database) { try writer.roles.invalidate("ada", in: $0) }
            try await writer.set(nil, of: "bob")
            try await writer.set("guest", invalidates: false)
            #expect(try await reader.role(of: "bob") == nil)
            #expect(try await reader.role() == "admin")
            try await slow.finish()
            #expect(try await reader.role() == "guest")
        }
    }
}
