import ApusChannels
import ApusPrimitives
import NIOCore

/// An open stream, with the messages that wait for it.
///
/// While the client keeps up, its event loop writes them directly. Otherwise they queue for the task of its response.
final class StreamClient: Sendable {
    enum Item: Sendable {
        case stored(id: Int64)
        case transient(ByteBuffer)
        case heartbeat
    }

    /// Items for some clients, with their text if that is at hand and small.
    struct Parcel: Sendable {
        let items: [Item]
        let text: ByteBuffer?
    }

    private struct State {
        var queue: [Item] = []
        var transientBytes: Int = 0
        /// The number of the task's turns whose writes may not have reached the connection. The first is that of catching up.
        var turns: Int = 1
        /// The position in the log up to which it has caught up by itself.
        var start: Int64 = 0
        /// The time at which its permission was last confirmed.
        var checked: MonotonicTime
        var isEnded: Bool = false
    }

    /// A client that falls further behind is disconnected, and resumes from the log.
    static let maxQueuedMessages: Int = 3_200
    private static let maxQueuedTransientBytes: Int = 1 << 20

    let follower: StreamHub.Follower
    private let state: Locked<State>
    private let bell: ApusChannels.Channel<Void> = ApusChannels.Channel(capacity: 1)

    init(_ follower: StreamHub.Follower, at now: MonotonicTime) {
        self.follower = follower
        state = Locked(State(checked: now))
    }

    var isEnded: Bool { state.withLock { $0.isEnded } }

    var checked: MonotonicTime {
        get { state.withLock { $0.checked } }
        set { state.withLock { $0.checked = newValue } }
    }

    func end() {
        state.withLock { $0.isEnded = true }
        bell.close()
    }

    /// Gives its task a turn, even without items.
    func wake() { _ = bell.trySend(()) }

    /// Writes or queues a parcel. If the client has a direct writer, call it on that one's event loop.
    func offer(_ parcel: Parcel, at now: MonotonicTime) {
        if let text = parcel.text, let direct = follower.direct, mayWrite(parcel, at: now), direct.writeIfIdle(text) {
            return
        }
        let isTooSlow: Bool = state.withLock { state in
            state.queue += parcel.items
            for case .transient(let text) in parcel.items { state.transientBytes += text.readableBytes }
            return state.queue.count > Self.maxQueuedMessages || state.transientBytes > Self.maxQueuedTransientBytes
        }
        if isTooSlow { end() } else { wake() }
    }

    private func mayWrite(_ parcel: Parcel, at now: MonotonicTime) -> Bool {
        state.withLock { state in
            guard !state.isEnded, state.turns == 0, state.queue.isEmpty else { return false }
            let isChecked: Bool = now - state.checked < StreamHub.checkInterval
            return switch parcel.items.first {
            case .stored(let id)?: isChecked && id > state.start
            case .transient?: isChecked
            case .heartbeat?, nil: true
            }
        }
    }

    /// Ends the task's turn, and returns the items of its next; nil once the client has been ended.
    ///
    /// - Parameter start: the position up to which the task has sent the log by itself.
    func nextTurn(after start: Int64) async throws -> [Item]? {
        let endTurn: @Sendable () -> Void = { [state] in state.withLock { $0.turns -= 1 } }
        state.withLock { $0.start = start }
        // The task's writes are queued on the event loop, and a direct one must not overtake them.
        if let direct = follower.direct { direct.eventLoop.execute(endTurn) } else { endTurn() }
        guard try await bell.receive() != nil else { return nil }
        return state.withLock { state in
            guard !state.isEnded else { return nil }
            state.turns += 1
            state.transientBytes = 0
            return exchange(&state.queue, with: [])
        }
    }
}
