import ApusPrimitives
import ApusResilience
import Hummingbird

/// What the channel of one conversation and the task that serves it know of each other.
///
/// The channel lives on the event loop, a handler anywhere. Whatever passes between them outside of the stream of request
/// parts goes through this object.
final class ConnectionControl: Sendable {
    // Safe: the task is used under the lock only, and takes itself out under the lock before it ends.
    private struct State: @unchecked Sendable {
        var isGone = false
        var task: UnsafeCurrentTask?
        var deadline = MonotonicTime.distantFuture
        var directTask: Task<Void, Never>?
        var response: Response?
        var waitsForBody: Bool = false
        var hasInputEnded: Bool = false
        var retry: (client: Int, time: MonotonicTime)?
    }

    private let state = Locked(State())
    let maxBodyBytes: Int

    init(maxBodyBytes: Int) {
        self.maxBodyBytes = maxBodyBytes
    }

    /// Whether the client will not read an answer any more.
    var isGone: Bool { state.withLock { $0.isGone } }

    /// Whether the client has gone, or has ended its direction, which most clients do only when they go.
    var hasEnded: Bool { state.withLock { $0.isGone || $0.hasInputEnded } }

    /// The client whose request `Admission` has rejected last, and the end of its `Retry-After`.
    var retry: (client: Int, time: MonotonicTime)? {
        get { state.withLock { $0.retry } }
        set { state.withLock { $0.retry = newValue } }
    }

    /// Whether the body of the current request may take as long as its handler runs, instead of the read timeout.
    var waitsForBody: Bool {
        get { state.withLock { $0.waitsForBody && $0.task != nil } }
        set { state.withLock { $0.waitsForBody = newValue } }
    }

    /// The task of a direct request that waits, or the worker. The connection's task does not end before it.
    var directTask: Task<Void, Never>? {
        get { state.withLock { $0.directTask } }
        set { state.withLock { $0.directTask = newValue } }
    }

    /// Gives the connection's task the response to the next request that it reads, whose handler has already run.
    func handOver(_ response: Response) { state.withLock { $0.response = response } }

    func takeResponse() -> Response? { state.withLock { $0.response.take() } }

    /// Until `endHandler`, the current task is cancelled when the client goes away; immediately if it has gone.
    func beginHandler(until deadline: Deadline) {
        state.withLock { state in
            state.task = withUnsafeCurrentTask { $0 }
            state.deadline = deadline.expires
            if state.isGone { state.task?.cancel() }
        }
    }

    func endHandler() { state.withLock { $0.task = nil } }

    /// Cancels the handler that has this deadline. An alarm that goes off late must not cancel that of the next request.
    func deadlinePassed(_ deadline: MonotonicTime) {
        state.withLock { if $0.deadline == deadline { $0.task?.cancel() } }
    }

    func inputEnded() { state.withLock { $0.hasInputEnded = true } }

    func clientWentAway() {
        state.withLock { state in
            state.isGone = true
            state.task?.cancel()
        }
    }
}

/// The connection ended before the request was complete. Nobody gets an answer.
struct ClientWentAway: Error {}
