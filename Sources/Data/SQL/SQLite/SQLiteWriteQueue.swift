import ApusObservability
import ApusPrimitives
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
/// each runs again in its own transaction, so that one cannot make the others fail.
final class SQLiteWriteQueue: Sendable {
    private struct State {
        var waiting: [SQLiteWrite] = []
        var isDraining = false
        var isClosed = false
    }

    static let maxBatch = 128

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
    func enqueue(_ write: SQLiteWrite) throws(SQLError) -> Bool {
        try state.withLock { state throws(SQLError) in
            if state.isClosed { throw SQLError(.closed, "the database is closed") }
            guard state.waiting.count < maxWaiting else {
                throw SQLError(.overloaded, "\(maxWaiting) transactions are already waiting")
            }
            state.waiting.append(write)
            defer { state.isDraining = true }
            return !state.isDraining
        }
    }

    /// Fails all waiting and future transactions.
    func close() {
        let rejected = state.withLock { state in
            state.isClosed = true
            defer { state.waiting = [] }
            return state.waiting
        }
        for write in rejected { write.resume(SQLError(.closed, "the database was closed")) }
    }

    /// Runs batches until nothing waits. Called on the writer's thread.
    func drain(_ database: Database) {
        while let batch = takeBatch() {
            let next = ContinuousClock.now + interval
            run(batch, on: database)
            log?.writeBackIfLong(database)
            let delay = ContinuousClock.now.duration(to: next)
            if (2..<Self.maxBatch).contains(batch.count), delay > .zero { usleep(UInt32(delay.nanoseconds / 1000)) }
        }
    }

    private func takeBatch() -> [SQLiteWrite]? {
        state.withLock { state in
            guard !state.waiting.isEmpty else {
                state.isDraining = false
                return nil
            }
            let batch = Array(state.waiting.prefix(Self.maxBatch))
            state.waiting.removeFirst(batch.count)
            return batch
        }
    }

    private func run(_ waiting: [SQLiteWrite], on database: Database) {
        do {
            try begin(database)
        } catch {
            for write in waiting { write.resume(SQLError.mapped(error)) }
            return
        }
        // Only after taking the lock, so that callers can still cancel while they wait for other writers.
        let batch = waiting.filter { $0.begin() }
        guard batch.count > 1 else { return finish(batch.first, on: database) }
        do {
            let errors = try batch.map { write in try database.inOwnSavepoint { write.attempt(database) } }
            try commit(database)
            for (write, error) in zip(batch, errors) { write.resume(error) }
        } catch {
            try? database.rollback()
            for write in batch { runAlone(write, on: database) }
        }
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
        finish(write, on: database)
    }

    /// Runs `write`, if any, as the only body of the open transaction, and commits.
    private func finish(_ write: SQLiteWrite?, on database: Database) {
        do {
            if let error = write?.attempt(database) { throw error }
            try commit(database)
            write?.resume(nil)
        } catch {
            try? database.rollback()
            write?.resume(SQLError.mapped(error))
        }
    }
}
