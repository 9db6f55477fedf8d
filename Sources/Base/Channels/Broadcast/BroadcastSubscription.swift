public import ApusPrimitives

/// A subscription to a `Broadcast`. Several loops over one subscription share its elements.
public final class BroadcastSubscription<Element: Sendable>: AsyncSequence, Sendable {
    @usableFromInline
    let broadcast: Broadcast<Element>
    @usableFromInline
    let id: Broadcast<Element>.State.SubscriberID

    @inlinable
    init(_ broadcast: Broadcast<Element>, _ id: Broadcast<Element>.State.SubscriberID) {
        self.broadcast = broadcast
        self.id = id
    }

    /// Unsubscribes, so that an abandoned subscription does not block publishers.
    deinit {
        cancel()
    }

    /// The number of elements that this subscriber missed because it was slow; 0 once it has ended.
    @inlinable
    public var missed: Int { broadcast.state.withLock { $0.missed(id) } }

    /// Returns the next element, and waits while there is none.
    ///
    /// - Returns: nil when the broadcast is closed and everything has been read, or the subscription was cancelled.
    /// - Throws: `SubscriberTooSlow`, once, with the policy `disconnect`; the error that the broadcast was closed with;
    ///   `CancellationError`, without taking an element, if the task is cancelled while it waits.
    @inlinable
    public func receive() async throws -> Element? {
        let id = id
        if let (reception, actions) = broadcast.state.withLock({ $0.receive(id) }) {
            broadcast.act(actions)
            return try reception.result.get()
        }
        return try await broadcast.state.park { [broadcast] state, parked in
            if let (reception, actions) = state.receive(id) {
                return .completed(reception.result) { broadcast.act(actions) }
            }
            return .waiting(state.wait(id, parked))
        } leave: { state, ticket in
            Departure(state.cancel(receiver: ticket, of: id))
        }
    }

    /// Unsubscribes and discards the buffered elements. A waiting `receive` returns nil.
    public func cancel() {
        broadcast.act(broadcast.state.withLock { $0.unsubscribe(id) })
    }

    public struct Iterator: AsyncIteratorProtocol {
        @usableFromInline
        let subscription: BroadcastSubscription<Element>

        @inlinable
        init(subscription: BroadcastSubscription<Element>) {
            self.subscription = subscription
        }

        @inlinable
        public mutating func next() async throws -> Element? {
            try await subscription.receive()
        }

        @inlinable
        public mutating func next(isolation actor: isolated (any Actor)?) async throws -> Element? {
            try await subscription.receive()
        }
    }

    @inlinable
    public func makeAsyncIterator() -> Iterator {
        Iterator(subscription: self)
    }
}
