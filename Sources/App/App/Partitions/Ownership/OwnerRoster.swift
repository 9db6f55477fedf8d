import ApusRuntime
import Foundation

/// The heartbeats of the processes that can own partitions, in the control database of the first partition.
///
/// Leases show only the processes of one control plane. The roster shows all that use the data, and admits those of one
/// control plane at a time, because others would take the partitions from each other again and again.
struct OwnerRoster: Sendable {
    struct Entry: Sendable, Equatable {
        let id: String
        /// The time of the last heartbeat in milliseconds, by the clock of the database.
        let beat: Int64
        /// Nil if it cannot be decoded.
        let report: OwnerReport?
    }

    static let table: String = "apus_partition_processes"
    static let migration: SQLMigration = SQLMigration(
        "1 processes", group: "apus.partition-processes",
        statements: [
            "CREATE TABLE apus_partition_processes (id TEXT PRIMARY KEY, beat BIGINT NOT NULL, report TEXT NOT NULL)"
        ])
    static let interval: Duration = .seconds(1)
    /// After this time without a heartbeat, a process counts as dead. It equals the lifetime of a lease.
    static let maxSilence: Duration = .seconds(5)
    /// How long a dead process stays listed, so that `partitions` can name it.
    private static let retentionMilliseconds: Int64 = 600_000

    let set: PartitionSet
    private let id: String = UUID().uuidString

    /// Returns each report with the time since its heartbeat, or nil if the data has no roster yet.
    func reports() async throws -> [(report: OwnerReport, silence: Duration)]? {
        do {
            return try await set.control.read { [now] connection -> [(report: OwnerReport, silence: Duration)] in
                let entries: [Entry] = try Self.entries(connection)
                let time: Int64 = try connection.queryValue("SELECT \(now)") ?? 0
                return entries.compactMap { entry in
                    entry.report.map { (report: $0, silence: .milliseconds(time - entry.beat)) }
                }
            }
        } catch let error as SQLError where error.code == .invalidStatement {
            return nil
        }
    }

    /// Stores a heartbeat. Returns false if this process is not listed, because it has yet to enter or was taken for dead.
    func beat(_ report: OwnerReport) async throws -> Bool {
        let text: String = try Self.text(of: report)
        return try await set.control.execute(
            "UPDATE apus_partition_processes SET beat = \(now), report = \(text) WHERE id = \(id)") == 1
    }

    /// Lists this process, unless there are rivals: processes with another control plane that may be alive. Returns those.
    ///
    /// - Parameters:
    ///   - dead: the entries that were unchanged for `maxSilence`.
    ///   - isStarting: whether an entry with this name and host is that of an earlier run.
    func enter(_ report: OwnerReport, dead: [Entry], isStarting: Bool) async throws -> [Entry] {
        let text: String = try Self.text(of: report)
        @Sendable func rivals(among entries: [Entry]) -> [Entry] {
            entries.filter { $0.id != id && $0.report?.controlPlane != report.controlPlane && !dead.contains($0) }
        }
        do {
            return try await set.control.transaction { [id, now] connection in
                let entries: [Entry] = try Self.entries(connection)
                let found: [Entry] = rivals(among: entries)
                guard found.isEmpty else { return found }
                let obsolete: [Entry] = entries.filter {
                    dead.contains($0) || isStarting && $0.report?.label == report.label
                }
                try connection.execute(each: obsolete) { "DELETE FROM apus_partition_processes WHERE id = \($0.id)" }
                try connection.execute(each: [
                    "DELETE FROM apus_partition_processes WHERE beat < \(now) - \(Self.retentionMilliseconds)",
                    "INSERT INTO apus_partition_processes (id, beat, report) VALUES (\(id), \(now), \(text))",
                ])
                return []
            }
        } catch let error as SQLError where error.code == .readOnly || error.code == .full {
            // The other partitions can still be served. No rival can show that it is alive, so none counts as dead.
            let entries: [Entry] = try await set.control.read { try Self.entries($0) }
            guard entries.allSatisfy({ $0.report?.controlPlane == report.controlPlane }) else { throw error }
            return []
        }
    }

    func leave() async throws { try await set.control.execute("DELETE FROM apus_partition_processes WHERE id = \(id)") }

    /// Files are used from one host. A server's clock is used so that those of the hosts need not agree.
    private var now: SQLQuery {
        self.set.control.isFile
            ? "\(WallClock.system.milliseconds)" : "(extract(epoch FROM clock_timestamp()) * 1000)::bigint"
    }

    private static func entries(_ connection: any SQLConnection) throws -> [Entry] {
        try connection.query("SELECT id, beat, report FROM apus_partition_processes ORDER BY id").map { row in
            let text: String = try row.decode(at: 2)
            return try Entry(
                id: row.decode(at: 0), beat: row.decode(at: 1),
                report: try? JSONDecoder().decode(OwnerReport.self, from: Data(text.utf8)))
        }
    }

    private static func text(of report: OwnerReport) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return String(decoding: try encoder.encode(report), as: UTF8.self)
    }
}
