import ApusNet
import ApusPrimitives
import ApusResilience
import Hummingbird

/// The state that an HTTP/1.1 connection or an HTTP/2 stream shares with the task that serves it.
///
/// The channel runs on the event loop, while the request's task can run on any thread. Everything that passes between
/// them, apart from the stream of request parts, goes through this object.
final class ConnectionControl: Sendable {
    /// What Hummingbird's request loop does with the request that it reads next.
    enum Handover: Sendable {
        case handle(RequestArrival)
        /// The request has been handled directly, but its response must be written with back-pressure.
        case write(Response)
    }

    // Safe: `task` is accessed only under the lock, and is set to nil before the running task ends.
    private struct State: @unchecked Sendable {
        var isGone = false
        var task: UnsafeCurrentTask?
        var deadline = MonotonicTime.distantFuture
        var directTask: Task<Void, Never>?
        var handover: Handover?
        var skipsReadTimeout: Bool = false
        var expectsDataFrames: Bool = false
        var hasInputEnded: Bool = false
        var retry: (client: Int?, time: MonotonicTime)?
    }

    private let state = Locked(State())
    let maxBodyBytes: Int
    /// The connection's place under the host's `ConnectionLimit`; nil for a connection in memory.
    let slot: ConnectionSlot?

    init(maxBodyBytes: Int, slot: ConnectionSlot? = nil) {
        self.slot = slot
        self.maxBodyBytes = maxBodyBytes
    }

    var isGone: Bool { state.withLock { $0.isGone } }

    /// Whether the client has disconnected or half-closed the connection. A half-close usually means that it has left.
    var hasEnded: Bool { state.withLock { $0.isGone || $0.hasInputEnded } }

    /// The last client that was rejected for overload on this connection, and the earliest time for its retry. `client`
    /// is a hash of its credentials or address, since clients can share a connection through a proxy.
    var retry: (client: Int?, time: MonotonicTime)? {
        get { state.withLock { $0.retry } }
        set { state.withLock { $0.retry = newValue } }
    }

    /// Whether the current request's body is exempt from the read timeout. The exemption ends with the handler.
    var skipsReadTimeout: Bool { state.withLock { $0.skipsReadTimeout && $0.task != nil } }

    /// Whether a body follows the head of an HTTP/2 request, which needs no header that announces it.
    var expectsDataFrames: Bool {
        get { state.withLock { $0.expectsDataFrames } }
        set { state.withLock { $0.expectsDataFrames = newValue } }
    }

    /// The task of a handler that has started on the event loop. The connection does not end until it has finished.
    var directTask: Task<Void, Never>? {
        get { state.withLock { $0.directTask } }
        set { state.withLock { $0.directTask = newValue } }
    }

    func handOver(_ handover: Handover) { state.withLock { $0.handover = handover } }

    func takeHandover() -> Handover? { state.withLock { $0.handover.take() } }

    /// Registers the current task, so that it is cancelled if the client disconnects before `endHandler` is called.
    /// If the client has already disconnected, the task is cancelled immediately.
    func beginHandler(until deadline: Deadline, skipsReadTimeout: Bool) {
        state.withLock { state in
            state.task = withUnsafeCurrentTask { $0 }
            state.deadline = deadline.expires
            state.skipsReadTimeout = skipsReadTimeout
            if state.isGone { state.task?.cancel() }
        }
    }

    func endHandler() { state.withLock { $0.task = nil } }

    /// Sets the alarm that cancels a direct request at its deadline. A late alarm cannot cancel the next request.
    func cancelHandler(at deadline: Deadline, on time: TimeSource) -> TimeSource.Alarm {
        let moment: MonotonicTime = deadline.expires
        return time.setAlarm(at: moment) { [state] in state.withLock { if $0.deadline == moment { $0.task?.cancel() } }
        }
    }

    func inputEnded() { state.withLock { $0.hasInputEnded = true } }

    func clientDisconnected() {
        state.withLock { state in
            state.isGone = true
            state.task?.cancel()
        }
    }
}

/// The connection ended before the request was complete, so no response is sent.
struct ClientDisconnected: Error {}
