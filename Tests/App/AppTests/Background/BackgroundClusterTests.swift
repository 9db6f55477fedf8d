import ApusChannels
import ApusPlacement
import ApusPrimitives
import ArgumentParser
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct BackgroundClusterTests {
    struct Campus: App {
        static let components: [any Component.Type] = [Courses.self]
    }

    /// Its schedule has missed a time, whose run lasts until a move interrupts it.
    struct Courses: Component {
        static let migrations = Studio.Courses.migrations
        static let partitionKey = Studio.Courses.partitionKey

        static func build(_ app: ComponentContext) async throws {
            Studio.Courses.build(app)
            app.schedule("census", cron: "0 0 1 1 *", timeZone: "UTC") { _ in
                if app.partition?.servedSlots.count == PartitionRoute.slotCount { try await Signal<Void>().value }
                try await app.database.execute("UPDATE notes SET entry = 'counted' WHERE entry = 'enrolled'")
            }
            guard app.partition?.number == 1 else { return }
            try await app.database.execute(
                "INSERT INTO apus_jobs VALUES ('apus.schedule.census 0 0 1 1 * UTC', 0) ON CONFLICT DO NOTHING")
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `jobs, workflows and an unfinished time of a schedule move with their keys`(engine: String) async throws {
        let directory = try TemporaryDirectory()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var variables = ["APUS_DATA": directory.file("data")]
        if engine == "postgres" { variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        var settings = try AppEnvironment(of: Campus.name, variables).runtime(for: ["courses"])
        settings.host.port = 0
        let app = try await AppAssembly(Campus.self, running: Campus.components, settings: settings, logger: logger)
        let group = ServiceGroup(services: app.services, logger: logger)
        async let ended: Void = group.run()
        try await app.runtime.waitUntilReady()
        func run(_ script: [String], _ key: String) async throws -> [String] {
            var notes: [String]?
            try await eventually {
                notes = try? await PartitionRoute.$current.withValue(.key(key)) {
                    try await app.runtime.client.call(
                        Studio.Courses.run, Studio.Order(partitionKey: key, script: script), of: "courses")
                }
                return notes != nil
            }
            return notes ?? []
        }
        let keys = (0..<4).map { "student/\($0)" }
        for key in keys { _ = try await run(["enrol", "remind a 86400", "tick"], key) }
        for key in keys { try await eventually { try await run([], key).contains("enrolled") } }

        try await Campus.layout.reshard(settings.data, ReshardOptions.parse(["--to", "2"])) { _ in }

        for key in keys {
            let next = try await run(["pay 0"], key).compactMap { Int($0) }.count
            try await eventually {
                try await Set(run([], key)).isSuperset(of: ["counted", "finished with /", "\(next)"])
            }
            // Each tick commits together with its successor, so a copy that ran in both partitions would show.
            let ticks = try await run([], key).compactMap { Int($0) }.sorted()
            #expect(ticks == Array(ticks.indices))
        }
        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()

        try await Campus.layout.withStoredDatabases(settings.data) { databases, map in
            for stored in databases where stored.schema.name == "courses" {
                let own = keys.filter { map.partition(of: $0) == stored.schema.partition }
                let records = try await stored.database.read {
                    try $0.strings("SELECT partition_key FROM apus_saga_ids ORDER BY 1")
                }
                #expect(records == own)
                let ids = try await stored.database.read { try $0.strings("SELECT id FROM apus_workflows") }
                #expect(!own.isEmpty && ids.compactMap(KeyedSagaID.key).sorted() == own.flatMap { [$0, $0, $0, $0] })
            }
        }
        withExtendedLifetime(directory) {}
    }

    struct College: App {
        static let components: [any Component.Type] = [Registrar.self]
    }

    struct Registrar: Component {
        static let migrations = Studio.Courses.migrations
        static let partitionKey = Studio.Courses.partitionKey
        static let context = Locked<ComponentContext?>(nil)

        static func build(_ app: ComponentContext) {
            Studio.Courses.build(app)
            if app.partition != nil { context.withLock { $0 = app } }
        }
    }

    @Test func `a key that a transaction names cannot move before the commit`() async throws {
        let directory = try TemporaryDirectory()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let variables = ["APUS_DATA": directory.file("data")]
        var settings = try AppEnvironment(of: College.name, variables).runtime(for: [Registrar.name])
        settings.host.port = 0
        let app = try await AppAssembly(College.self, running: College.components, settings: settings, logger: logger)
        let group = ServiceGroup(services: app.services, logger: logger)
        async let ended: Void = group.run()
        try await app.runtime.waitUntilReady()
        try await eventually { Registrar.context.withLock { $0 != nil } }
        let built: ComponentContext? = Registrar.context.withLock { $0.take() }
        let context = try #require(built)
        let partition = try #require(context.partition)
        let slot = PartitionRoute.slot(of: "ada")

        let frozen: Set<Int> = try await context.database.transaction { sql in
            try context.withKey("ada", in: sql) {}
            partition.state.withLock { $0.gate.drain([slot], delay: .zero) }
            return partition.state.withLock { $0.gate.frozen }
        }
        #expect(frozen.isEmpty)
        try await eventually { partition.state.withLock { $0.gate.frozen.contains(slot) } }
        await expectProblem(503) {
            try await context.database.transaction { sql in try context.withKey("ada", in: sql) {} }
        }

        partition.state.withLock { $0.gate.set(.owned, of: [slot]) }
        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
        withExtendedLifetime(directory) {}
    }

    struct Press: App {
        static let components: [any Component.Type] = [Printer.self]
    }

    struct Printer: Component {
        static let migrations = BackgroundTables.migrations + Seats.migrations
        static let page = JobKind<Int>("page", maxConcurrent: 2)
        static let load = Locked((running: 0, peak: 0))

        static func build(_ app: ComponentContext) {
            app.schedule("calendar", cron: "0 0 1 1 *", timeZone: "Asia/Tokyo") { _ in
                try await app.database.transaction { try $0.note("calendar") }
            }
            app.job(page) { _, _ in
                load.withLock { $0 = ($0.running + 1, max($0.peak, $0.running + 1)) }
                defer { load.withLock { $0.running -= 1 } }
                try await app.database.transaction { try $0.note("page") }
            }
        }
    }

    @Test(.tags(.system)) func `replicas share a schedule and a limit`() async throws {
        let url = try await PostgresServer.shared.newDatabase()
        let first = try await Replica.start(Press.self, url)
        let backdate: SQLQuery = "UPDATE apus_jobs SET started_at_ms = 0 WHERE name LIKE 'apus.schedule.calendar %'"
        try await eventually { try await first["printer"].database.execute(backdate) == 1 }
        var replicas = [first]
        // Each of these finds that the time was missed.
        for _ in 1...2 {
            replicas.append(try await Replica.start(Press.self, url))
            try await eventually {
                try await first["printer"].database.execute("\(backdate) AND started_at_ms > 0") == 1
            }
        }
        for printer in replicas.map({ $0["printer"] }) {
            try await printer.database.transaction { sql in
                for number in 1...4 { try printer.enqueue(Printer.page, number, in: sql) }
            }
        }
        try await eventually {
            try await first["printer"].database.query("SELECT 1 FROM apus_workflows WHERE ended_at_ms IS NULL").isEmpty
        }
        #expect(try await first["printer"].journal().prefix(13) == ["calendar"] + repeatElement("page", count: 12))
        #expect(Printer.load.withLock { $0.peak } <= 2)
        for replica in replicas { try await replica.stop() }
    }
}
