import ApusPrimitives
import ApusRaft
import ApusStorage
import Dispatch

/// The state shared between the log's thread and its callers.
final class LogShared: Sendable {
    enum Job: Sendable {
        case write(Write, LogCompletion)
        case compact
        case checkForRoom
        /// Closes the log; no job follows it. The continuation resumes once the log's directory is unlocked.
        case close(CheckedContinuation<Void, Never>?)
    }

    private struct State {
        var failure: RaftLogError?
        var isClosing = false
        var hasRoom = true
        var observer: (@Sendable (Bool) -> Void)?
        /// The log index through which a compaction has been requested, or nil if none is pending.
        var compactThrough: LogIndex?
    }

    let path: String
    let queue: WorkQueue<Job>
    private let state = Locked(State())

    init(path: String, options: RaftLogOptions) {
        self.path = path
        queue = WorkQueue(maximumJobs: options.maximumWaitingWrites, maximumBytes: options.maximumWaitingBytes)
    }

    var failure: RaftLogError? { state.withLock { $0.failure } }

    /// Converts a disk error, and marks the log as permanently failed unless the disk is merely full. A failed sync
    /// must not be retried: the kernel may have dropped the unwritten pages, so the retry could falsely succeed.
    func error(for error: DiskError) -> RaftLogError {
        let found = RaftLogError(error, in: path)
        return found.code == .full ? found : fail(found)
    }

    /// Marks the log as failed. Only the first error is kept, and every call returns that first error.
    @discardableResult
    func fail(_ error: RaftLogError) -> RaftLogError {
        state.withLock { state in
            if let first = state.failure { return first }
            state.failure = error
            return error
        }
    }

    func add(_ write: Write, bytes: Int, _ completion: @escaping LogCompletion) throws(RaftLogError) {
        if let failure { throw failure }
        do throws(WorkQueue<Job>.AddError) {
            try queue.add(.write(write, completion), bytes: bytes)
        } catch {
            switch error {
            case .closed: throw RaftLogError(.closed, "the log of \(path) was closed")
            case .overloaded(let jobs, let bytes):
                throw RaftLogError(.overloaded, "\(jobs) writes (\(bytes) bytes) are waiting for the disk")
            }
        }
    }

    func close(_ continuation: CheckedContinuation<Void, Never>?) {
        state.withLock { $0.isClosing = true }
        do throws(WorkQueue<Job>.AddError) {
            try queue.close(with: .close(continuation))
        } catch {
            continuation?.resume()
        }
    }

    var isClosing: Bool { state.withLock { $0.isClosing } }

    func compact(through index: LogIndex) {
        let isFirst = state.withLock { state in
            defer { state.compactThrough = max(state.compactThrough ?? .zero, index) }
            return state.compactThrough == nil
        }
        if isFirst { queue.addInternal(.compact) }
    }

    func takeCompaction() -> LogIndex? {
        state.withLock { state in
            defer { state.compactThrough = nil }
            return state.compactThrough
        }
    }

    func checkForRoom() {
        queue.addInternal(.checkForRoom)
    }

    var hasRoom: Bool { state.withLock { $0.hasRoom } }

    func setRoom(_ hasRoom: Bool) {
        let observer = state.withLock { state in
            defer { state.hasRoom = hasRoom }
            return state.hasRoom == hasRoom ? nil : state.observer
        }
        observer?(hasRoom)
    }

    func observeRoom(_ observer: @escaping @Sendable (Bool) -> Void) {
        state.withLock { $0.observer = observer }
    }
}

typealias LogCompletion = @Sendable (Result<Void, RaftLogError>) -> Void
