package import ApusObservability
import ApusPrimitives
import Dispatch

/// Counts the traps of saga steps, workflows and message handlers, so that work is parked after it has crashed three processes.
///
/// The dying process records which work has trapped. Other deaths, such as `kill -9`, are not counted, and nothing is written
/// until there is a trap. Coordinators, workers and the event handlers of an `App` have a log already.
public struct CrashLog: Sendable {
    package struct History: Sendable {
        /// Whether the work has been involved in a crash.
        package var isSuspect: Bool = false
        /// The reason why it must not run again; nil if it may.
        package var parkingReason: String?

        package init() {}
    }

    /// The table `apus_crashes`, for a database that has neither sagas nor workflows.
    public static let migrations: [SQLMigration] = [migration(group: "apus_crashes")]
    private static let maxCrashes: Int = 3

    private let source: (any CrashStoring)?

    /// Creates a log in the table `apus_crashes` of PostgreSQL, or in a file beside that of SQLite. On any other database, such
    /// as one in memory, it counts nothing.
    public init(database: any SQLDatabase) {
        let source: (any CrashStoring)? = Simulation.world == nil ? database as? any CrashStoring : nil
        self.source = source?.crashStorage == nil ? nil : source
    }

    /// Creates a log in a file, which the first crash creates. Its directory must exist, and outlive the process.
    public init(file path: String) {
        source = Simulation.world == nil ? CrashStorage.file(path) : nil
    }

    /// Each user of the table has a group of its own, so that their migrations can be applied together.
    package static func migration(group: String) -> SQLMigration {
        SQLMigration(
            "1 crashes", group: group,
            statements: [
                """
                CREATE TABLE IF NOT EXISTS apus_crashes (
                    id TEXT NOT NULL PRIMARY KEY, work TEXT NOT NULL, place TEXT NOT NULL, cause TEXT NOT NULL,
                    is_alone BIGINT NOT NULL, at_ms BIGINT NOT NULL)
                """
            ])
    }

    /// Returns the scope in which to run a unit of work; nil if this log counts nothing.
    ///
    /// - Parameter names: is called only after a trap. `place` completes "crashes in …".
    package func scope(isSuspect: Bool, names: @escaping @Sendable () -> (work: String, place: String)) -> CrashScope? {
        guard let source else { return nil }
        return CrashScope(isSuspect: isSuspect) { cause, isAlone in
            let (work, place) = names()
            source.crashStorage?.append(
                CrashRecord(work: work, place: place, cause: cause, isAlone: isAlone, time: CrashRecord.now))
        }
    }

    /// Returns the crashes of `work`, or none if they cannot be read: the work must not stop for that.
    package func history(of work: String) async -> History {
        Self.history(of: (try? await source?.crashStorage?.records(of: work)) ?? [])
    }

    /// Returns the number of traps of all work in the last seven days, or zero if they cannot be read.
    package func countOfTraps() async -> Int { (try? await source?.crashStorage?.count()) ?? 0 }

    /// Returns the crashes of a message, and records the time if they cause it to be parked. A copy published before
    /// that time is a duplicate, and is parked too. A later copy is a replay, and begins a new count.
    ///
    /// - Parameter published: milliseconds since 1970.
    package func history(of work: String, published: Int64) async -> History {
        guard let storage = source?.crashStorage, let records = try? await storage.records(of: work) else {
            return History()
        }
        var history = History()
        history.parkingReason = records.last { $0.place.isEmpty && $0.time > published }?.cause
        if history.parkingReason != nil { return history }
        history = Self.history(of: Array(records.reversed().prefix { !$0.place.isEmpty }))
        guard let reason = history.parkingReason else { return history }
        let parked = CrashRecord(work: work, place: "", cause: reason, isAlone: false, time: CrashRecord.now)
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            DispatchQueue.global().async {
                storage.append(parked)
                continuation.resume()
            }
        }
        return history
    }

    private static func history(of records: [CrashRecord]) -> History {
        var history = History()
        history.isSuspect = !records.isEmpty
        // A crash in a batch counts only for work that has also trapped alone.
        for own in records where own.isAlone {
            let count: Int = records.count { $0.place == own.place }
            let reason: String = "parked after \(count) crashes in \(own.place): \(own.cause ?? "")"
            // Prefer the longest reason, because it includes the trap's message if any crash had one.
            if count >= Self.maxCrashes, reason.count > history.parkingReason?.count ?? 0 {
                history.parkingReason = reason
            }
        }
        return history
    }

    /// Resets the crash count of parked work. If that fails, its next interruption parks it again.
    package func forget(_ work: String) async {
        try? await source?.crashStorage?.forget(work)
    }
}
