import ApusRuntime
import Foundation

/// The test's own connection to the database of a component, or of one of its partitions.
struct InspectedDatabase: Sendable {
    struct Work {
        let name: String
        /// When it goes on by itself, in milliseconds since 1970; nil if it is running or ready to run.
        var due: Int64?
        /// Whether it may wait for ever, as a workflow may for a signal.
        var mayWait: Bool = false
    }

    /// The SQL condition for the jobs and workflows that a scenario does not wait for.
    ///
    /// A job of `every` may always be running, so it counts only while it is about to begin.
    private static var isNotAwaited: SQLQuery {
        """
        phase = 'stuck' OR \(WorkflowWorker.isDelayed) AND due_at_ms > \(WallClock.system.milliseconds)
        OR name LIKE \(RecurringRuns.maintenanceKindPrefix + "%")
        OR \(RecurringRuns.isOfInterval)
            AND (phase <> 'queued' OR name IN (SELECT name FROM apus_workflows WHERE owner IS NOT NULL))
        """
    }

    let component: String
    let partition: Int
    let database: SQLiteDatabase
    private let tables: Set<String>

    static func all(of layout: DataLayout, in directory: URL) async throws -> [InspectedDatabase] {
        let files: [String] = try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
        var all: [InspectedDatabase] = []
        for schema in layout.schemas {
            for file in files
            where file == schema.fileName() || file.hasPrefix("\(schema.name)-") && file.hasSuffix(".db") {
                let database: SQLiteDatabase = try SQLiteDatabase(path: directory.appending(path: file).path)
                let names: [String] = try await database.query("SELECT name FROM sqlite_master", as: String.self)
                let partition: Int = Int(file.trimmingPrefix("\(schema.name)-p").prefix { $0 != "." }) ?? 1
                all.append(
                    InspectedDatabase(
                        component: schema.name, partition: partition, database: database, tables: Set(names)))
            }
        }
        return all
    }

    /// Returns a description of each of its runs that fails the exploration.
    func descriptions(of failed: FailedRuns) async throws -> [String] {
        guard tables.contains("apus_workflows") else { return [] }
        return try await database.read { try failed.descriptions(of: component, in: $0) }
    }

    /// Returns its unfinished sagas, workflows and due jobs, and the events in its outbox.
    func work() async throws -> [Work] {
        try await database.read { connection in
            var work: [Work] = []
            for (table, kind) in [("apus_sagas", "saga"), ("apus_workflows", "workflow")] where tables.contains(table) {
                let isLater: SQLQuery = kind == "saga" ? "1 = 0" : Self.isNotAwaited
                let open: SQLQuery = "FROM \(raw: table) WHERE ended_at_ms IS NULL AND NOT (\(isLater)) ORDER BY id"
                for row in try connection.query("SELECT * \(open)") {
                    let (id, phase): (String, String) = try (row.decode("id"), row.decode("phase"))
                    if kind == "saga", let reason = try row.decode("skip_reason", as: String?.self) {
                        // An exploration has no other version that could run it.
                        work.append(Work(name: "the saga '\(id)' of \(component) is parked (\(reason))", due: .max))
                        continue
                    }
                    let error: String = try row.decode("error", as: String?.self).map { " (\($0))" } ?? ""
                    let isClaimed: Bool = try row.decode("owner", as: String?.self) != nil
                    work.append(
                        Work(
                            name:
                                "the \(kind) '\(id)' of \(component) is \(phase == "stuck" ? "parked" : phase)\(error)",
                            due: isClaimed ? nil : try row.decode("due_at_ms"),
                            mayWait: kind == "workflow"))
                }
            }
            for table in ["apus_outbox", "apus_outbox_set_aside"] where tables.contains(table) {
                for row in try connection.query("SELECT DISTINCT topic FROM \(raw: table) ORDER BY 1") {
                    let topic: String = try row.decode(at: 0)
                    work.append(Work(name: "an event '\(topic)' is in the outbox of \(component)"))
                }
            }
            return work
        }
    }
}
