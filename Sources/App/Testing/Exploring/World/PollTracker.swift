import ApusChannels
import CSimulation

/// Recognizes a task that polls a database in vain, so that its read can wait for a change.
///
/// The result is the same as that of a slow read. Without it, the relays of the outboxes would take most of a run's real time.
struct PollTracker {
    private struct Read {
        let statements: [RecordingConnection.Statement]
        let change: Change
        let time: Int64
    }

    /// The next commit to a database.
    final class Change: Sendable {
        /// A poll may depend on something else too, such as the clock of SQLite.
        private static let maxWait: Duration = .seconds(10)

        fileprivate let signal: Signal<Void> = Signal()

        func waitForAWhile() async throws {
            try? await Deadline.within(Self.maxWait) { [signal] in try await signal.value }
            try Task.checkCancellation()
        }
    }

    /// Reads that follow each other more closely are ordinary work, in nanoseconds.
    private static let minInterval: Int64 = 50_000_000

    private var changes: [String?: Change] = [:]
    private var lastReads: [UInt64: Read] = [:]

    mutating func change(of path: String?) -> Change {
        let change: Change = changes[path] ?? Change()
        changes[path] = change
        return change
    }

    mutating func noteChange(of path: String?) {
        changes.removeValue(forKey: path)?.signal.send()
    }

    /// Records that a task does more than poll. Delaying its next read would hold up that other work too.
    mutating func noteWork(of task: UInt64) { lastReads[task] = nil }

    /// Records a read, and returns whether it repeats the task's last one on an unchanged database.
    mutating func isIdle(task: UInt64, _ statements: [RecordingConnection.Statement], on path: String?) -> Bool {
        let read: Read = Read(statements: statements, change: change(of: path), time: apus_sim_now())
        guard let last = lastReads.updateValue(read, forKey: task) else { return false }
        return last.change === read.change && read.time - last.time >= Self.minInterval && last.statements == statements
    }
}
