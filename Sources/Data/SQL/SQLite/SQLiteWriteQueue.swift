import ApusObservability
import ApusPrimitives
import ApusResilience
import CoreMetrics
import Foundation
import GRDB

struct SQLiteWrite: Sendable {
    /// Returns false if the caller has been cancelled.
    let begin: @Sendable () -> Bool
    /// Runs the body and keeps its value; may be called again after a rollback.
    let attempt: @Sendable (Database) -> (any Error)?
    /// Resumes the caller with an error, or with nil once the value is durable.
    let resume: @Sendable ((any Error)?) -> Void
}

/// Group commit: the transactions that wait while one is written share the next commit and its fsync.
///
/// They run in sequence, each in its own savepoint, so they stay serializable and atomic. If the shared commit fails,
/// each runs again in its own transaction, so that one cannot make the others fail. `SQLiteWriteSchedule` forms the groups.
final class SQLiteWriteQueue: Sendable {
    private typealias Schedule = SQLiteWriteSchedule<SQLiteWrite>

    private struct State {
        var schedule: Schedule = Schedule()
        var isDraining = false
        var isClosed = false
    }

    /// Nil for a database in memory.
    let log: SQLiteLog?

    private let maxWaiting: Int
    private let interval: Duration
    private let writerLock: SQLiteWriterLock
    private let state = Locked(State())
    private let commits: Counter = Counter(
        label: "apus_sql_commits_total", dimensions: [("system", "sqlite")], factory: ApusObservability.lateBoundMetrics
    )

    init(maxWaiting: Int, interval: Duration = .zero, writerLock: SQLiteWriterLock, log: SQLiteLog?) {
        self.maxWaiting = maxWaiting
        self.interval = min(interval, .seconds(1))
        self.writerLock = writerLock
        self.log = log
    }

    /// - Returns: whether the caller must schedule a call of `drain`.
    func enqueue(_ write: SQLiteWrite, isRenewal: Bool) throws(SQLError) -> Bool {
        let caller: Int? = CallerShares.caller
        return try state.withLock { state throws(SQLError) in
            if state.isClosed { throw SQLError(.closed, "the database is closed") }
            guard state.schedule.count(ofRenewals: isRenewal) < maxWaiting else {
                throw SQLError(.overloaded, "\(maxWaiting) transactions are already waiting")
            }
            state.schedule.append(write, of: caller, isRenewal: isRenewal)
            defer { state.isDraining = true }
            return !state.isDraining
        }
    }

    /// Fails all waiting and future transactions.
    func close() {
        let rejected = state.withLock { state in
            state.isClosed = true
            return state.schedule.remove(before: .max)
        }
        for write in rejected { write.resume(SQLError(.closed, "the database was closed")) }
    }

    /// Runs groups until nothing waits. Called on the writer's thread.
    func drain(_ database: Database) {
        while let arrivals = arrivalsUnlessIdle() {
            let next = ContinuousClock.now + interval
            do {
                try begin(database)
            } catch {
                let failed: [SQLiteWrite] = state.withLock { $0.schedule.remove(before: arrivals) }
                for write in failed { write.resume(SQLError.mapped(error)) }
                continue
            }
            let count: Int = runGroup(on: database)
            log?.writeBackIfLong(database)
            let delay = ContinuousClock.now.duration(to: next)
            if (2..<Schedule.maxGroupCount).contains(count), delay > .zero { usleep(UInt32(delay.nanoseconds / 1000)) }
        }
    }

    private func arrivalsUnlessIdle() -> Int? {
        state.withLock { state in
            state.isDraining = !state.schedule.isEmpty
            return state.isDraining ? state.schedule.arrivals : nil
        }
    }

    /// Runs bodies in the open transaction, commits it, and returns their number.
    private func runGroup(on database: Database) -> Int {
        var members: [SQLiteWrite] = []
        var errors: [(any Error)?] = []
        state.withLock { $0.schedule.beginGroup() }
        do {
            while case (let write?, let isLast) = state.withLock({ ($0.schedule.next(), $0.schedule.isEmpty) }) {
                // A caller can cancel until its own body begins.
                guard write.begin() else { continue }
                members.append(write)
                let start: ContinuousClock.Instant = .now
                defer { state.withLock { $0.schedule.record(.now - start) } }
                if members.count == 1, isLast {
                    // It needs no savepoint, because no other body is lost if the transaction is rolled back.
                    if let error = write.attempt(database) { throw error }
                    errors.append(nil)
                } else {
                    errors.append(try database.inOwnSavepoint { write.attempt(database) })
                }
            }
            try commit(database)
            for (write, error) in zip(members, errors) { write.resume(error) }
        } catch {
            try? database.rollback()
            for write in members {
                if members.count == 1 { write.resume(SQLError.mapped(error)) } else { runAlone(write, on: database) }
            }
        }
        return members.count
    }

    private func begin(_ database: Database) throws {
        try writerLock.take { try database.cachedStatement(sql: "BEGIN IMMEDIATE").run() }
    }

    private func commit(_ database: Database) throws {
        log?.watch(database)
        let start: MonotonicTime? = SQLSpan.start
        try database.cachedStatement(sql: "COMMIT").run()
        // This span has no trace, so it is kept only if slow. It distinguishes a slow disk from lock contention.
        SQLSpan.end(since: start, error: nil) { SQLSpan.Notes(span: SQLSpan("commit", on: "sqlite")) }
        commits.increment()
    }

    private func runAlone(_ write: SQLiteWrite, on database: Database) {
        do {
            try begin(database)
        } catch {
            return write.resume(SQLError.mapped(error))
        }
        do {
            if let error = write.attempt(database) { throw error }
            try commit(database)
            write.resume(nil)
        } catch {
            try? database.rollback()
            write.resume(SQLError.mapped(error))
        }
    }
}
