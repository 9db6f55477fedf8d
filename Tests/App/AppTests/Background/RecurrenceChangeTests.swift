import ApusPlacement
import ApusPrimitives
import ApusRuntime
import ApusTesting
import ArgumentParser
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Recurrences across deploys and reshardings.
struct RecurrenceChangeTests {
    struct Office: App {
        static let components: [any Component.Type] = [Reports.self]
    }

    struct Reports: Component {
        static let migrations = Seats.migrations
        static let expression = Locked("0 2 * * *")

        static func build(_ app: ComponentContext) {
            app.schedule("report", cron: expression.withLock { $0 }, timeZone: "UTC") { date in
                try await app.database.transaction { try $0.note(date.formatted(.iso8601)) }
            }
        }
    }

    @Test func `a rollback to an earlier expression begins with its next time, and later catches up again`()
        async throws
    {
        try await Office.test(startingAt: Date("2027-03-01T12:00:00Z", strategy: .iso8601)) { app in
            func deploy(_ expression: String) async throws {
                Reports.expression.withLock { $0 = expression }
                try await app.crash(Reports.self)
            }
            try await deploy("0 0 1 1 *")
            try await app.advance(by: .seconds(3 * 86_400))
            try await deploy("0 2 * * *")
            #expect(try await app.journal(of: Reports.self).isEmpty)

            try app.stop(Reports.self)
            try await app.advance(by: .seconds(86_400))
            try await app.start(Reports.self)
            try await app.advance(by: .seconds(86_400))
            #expect(try await app.journal(of: Reports.self) == ["2027-03-05T02:00:00Z", "2027-03-06T02:00:00Z"])
        }
    }

    @Test func `two versions side by side each run their own times, and the rollback runs none late`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await Reports.prepare(database)
        let worker = try WorkflowWorker(database: database, owner: "test")
        let daily = try CalendarRecurrence("0 2 * * *", timeZone: "UTC")
        let monthly = try CalendarRecurrence("0 3 2 * *", timeZone: "UTC")
        // The hours count from 1 January 1970.
        let checks: [(version: CalendarRecurrence, hour: Int64, isStart: Bool)] = [
            (daily, 12, true), (monthly, 20, true), (daily, 26, false), (monthly, 27, false), (daily, 50, false),
            (daily, 130, true), (daily, 146, false),
        ]
        for (version, hour, isStart) in checks {
            let runs = RecurringRuns(kind: "report", partition: nil, worker: worker, now: hour * 3_600_000)
            _ = try await database.transaction {
                try version.enqueueDueRun(of: runs, owed: nil, isFirstCheck: isStart, in: $0)
            }
        }
        let hours: SQLQuery = "SELECT CAST(input AS BIGINT) / 3600000 FROM apus_workflows ORDER BY id"
        #expect(try await database.query(hours, as: Int.self) == [26, 27, 50, 146])
    }

    struct Campus: App {
        static let components: [any Component.Type] = [Fees.self]
    }

    struct Fees: Component {
        static let migrations = [
            SQLMigration("1", statements: ["CREATE TABLE fees (student TEXT NOT NULL PRIMARY KEY, day BIGINT)"])
        ]
        static let partitionKey: PartitionKey? = .user(tables: ["fees": "student"])
        static let students: [String] = (0..<8).map { "student/\($0)" }
        static let origin: Int64 = WallClock.system.milliseconds
        /// The last day on which each student was charged.
        static let days = Locked<[String: Int64]>([:])

        static func build(_ app: ComponentContext) {
            app.every(.seconds(86_400), "charge") {
                let day: Int64 = (app.clock.milliseconds - origin) / 86_400_000
                let charged: [String] = try await app.database.transaction { sql in
                    for student in students where app.partition?.servedSlots.count == PartitionRoute.slotCount {
                        try sql.execute("INSERT INTO fees VALUES (\(student), 0) ON CONFLICT DO NOTHING")
                    }
                    return try sql.strings("UPDATE fees SET day = \(day) RETURNING student")
                }
                days.withLock { for student in charged { $0[student] = day } }
            }
        }
    }

    @Test(.serialized, .tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `no key misses a day of an interval after a resharding`(engine: String) async throws {
        let directory = try TemporaryDirectory()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var variables = ["APUS_DATA": directory.file("data")]
        if engine == "postgres" { variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        Fees.days.withLock { $0 = [:] }
        func run(atHour hour: Int64, _ body: (RuntimeSettings) async throws -> Void) async throws {
            var settings = try AppEnvironment(of: Campus.name, variables).runtime(for: [Fees.name])
            settings.host.port = 0
            let shift: Int64 = Fees.origin + hour * 3_600_000 - WallClock.system.milliseconds
            settings.clock = WallClock { WallClock.system.milliseconds + shift }
            let app = try await AppAssembly(Campus.self, running: Campus.components, settings: settings, logger: logger)
            let group = ServiceGroup(services: app.services, logger: logger)
            async let ended: Void = group.run()
            try await app.runtime.waitUntilReady()
            try await body(settings)
            await group.triggerGracefulShutdown()
            try await ended
            await app.runtime.close()
        }
        func waitForCharges(on day: Int64) async throws {
            try await eventually { Fees.days.withLock { $0.values.count { $0 == day } } == Fees.students.count }
        }

        try await run(atHour: 1) { _ in try await waitForCharges(on: 0) }
        try await run(atHour: 13) {
            try await Campus.layout.reshard($0.data, ReshardOptions.parse(["--to", "2"])) { _ in }
        }
        // A run that the move has held back is due in both partitions, and must not count for the next day.
        try await run(atHour: 14) { settings in
            try await eventually {
                try await Campus.layout.withStoredDatabases(settings.data) { databases, _ in
                    var open: Int = 0
                    for stored in databases where stored.schema.name == Fees.name {
                        let runs: SQLQuery = "SELECT 1 FROM apus_workflows WHERE ended_at_ms IS NULL"
                        open += (try? await stored.database.query(runs).count) ?? 0
                    }
                    return open == 0
                }
            }
        }
        try await run(atHour: 26) { _ in try await waitForCharges(on: 1) }
        withExtendedLifetime(directory) {}
    }
}
