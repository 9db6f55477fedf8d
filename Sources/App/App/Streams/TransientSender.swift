import ApusChannels
import ApusObservability
import ApusPrimitives
import Metrics

/// Takes the transient messages of a component to the clients of all its processes, in batches.
///
/// They travel as notifications. Where those are not delivered, they go through the log, marked so that no client resumes them.
final class TransientSender: Sendable {
    enum Reach {
        /// All clients are those of this hub.
        case ownHub
        case allProcesses
        /// The clients of a test only read the log, so each message is committed before `send` returns.
        case test
    }

    private struct State {
        var pending: [StreamLog.Row] = []
        var bytes: Int = 0
        /// Fires when the pending messages have been sent or dropped.
        var pendingSent: Signal<Void> = Signal()
        /// The signal of the batch that is under way.
        var batchSent: Signal<Void>?
        var isRunning: Bool = false
        var outage: Outage
    }

    static let maxMessageBytes: Int = 64 << 10
    /// Beyond this, `send` waits for the database. It is less than a client may fall behind.
    private static let maxPendingBytes: Int = 256 << 10
    private static let maxPendingCount: Int = 1_000
    /// The least time between two notifications, and between two commits to the log.
    private static let notifyInterval: Duration = .milliseconds(8)
    private static let storeInterval: Duration = .milliseconds(50)
    /// A message is of no use after this time.
    private static let maxDelay: Duration = .seconds(5)
    private static let maxFlushTime: Duration = .milliseconds(250)

    private let feed: StreamFeed
    private let notifications: StreamNotifications
    private let reach: Reach
    private let state: Locked<State>
    /// Ends the interval between two batches.
    private let hurry: Channel<Void> = Channel(capacity: 1)

    init(to hub: StreamHub, reach: Reach, logger: Logger) {
        self.reach = reach
        feed = hub.feed
        notifications = hub.log.notifications
        state = Locked(State(outage: Outage("send the transient messages of streams", logger: logger)))
    }

    /// - Throws: `CancellationError`; in a test, also `SQLError`.
    func send(_ message: StreamLog.Row) async throws {
        try Task.checkCancellation()
        switch reach {
        case .ownHub:
            feed.send(transient: [message])
            // Otherwise a loop of sends would queue work on the event loops without ever suspending.
            await Task.yield()
        case .test: try await feed.append([.transient([message])])
        case .allProcesses: while let full = add(message) { try await full.value }
        }
    }

    /// Returns when the earlier messages have been sent, or after a short time.
    func flush() async {
        guard let sent = state.withLock({ $0.pending.isEmpty ? $0.batchSent : $0.pendingSent }) else { return }
        _ = hurry.trySend(())
        try? await Deadline.within(Self.maxFlushTime) { try await sent.value }
    }

    /// Returns the signal to wait for if there is no room.
    private func add(_ message: StreamLog.Row) -> Signal<Void>? {
        let (full, starts): (Signal<Void>?, Bool) = state.withLock { state in
            guard state.bytes < Self.maxPendingBytes, state.pending.count < Self.maxPendingCount else {
                return (state.pendingSent, false)
            }
            state.pending.append(message)
            state.bytes += message.channel.utf8.count + message.data.utf8.count
            return (nil, !exchange(&state.isRunning, with: true))
        }
        // The task serves other callers too, so it must not inherit this one's deadline or cancellation.
        if starts { Task.detached { await self.run() } }
        return full
    }

    private func run() async {
        while let (batch, sent) = takeBatch() {
            let start: ContinuousClock.Instant = .now
            let notifies: Bool = notifications.areDelivered
            await deliver(batch, notifying: notifies)
            state.withLock { $0.batchSent = nil }
            sent.send()
            let interval: Duration = notifies ? Self.notifyInterval : Self.storeInterval
            try? await select {
                receive(from: hurry) { _ in }
                timeout(interval - (.now - start)) {}
            }
        }
    }

    private func takeBatch() -> (messages: [StreamLog.Row], sent: Signal<Void>)? {
        state.withLock { state in
            state.isRunning = !state.pending.isEmpty
            guard state.isRunning else { return nil }
            let sent: Signal<Void> = exchange(&state.pendingSent, with: Signal())
            state.batchSent = sent
            state.bytes = 0
            return (exchange(&state.pending, with: []), sent)
        }
    }

    private func deliver(_ batch: [StreamLog.Row], notifying: Bool) async {
        if notifying { feed.send(transient: batch) }
        do {
            try await Deadline.within(Self.maxDelay) { [self] in
                if notifying { try await notifications.send(batch) } else { try await feed.append([.transient(batch)]) }
            }
            state.withLock { $0.outage.end() }
        } catch {
            Counter(label: "apus_stream_dropped_messages_total").increment(by: batch.count)
            state.withLock { $0.outage.note(error) }
        }
    }
}
