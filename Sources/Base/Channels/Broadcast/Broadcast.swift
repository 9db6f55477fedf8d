public import ApusPrimitives

/// Delivers each published element to every subscriber, each of which has its own buffer.
///
/// ```swift
/// let prices = Broadcast<Price>()
/// let display = prices.subscribe(capacity: 1, whenSlow: .dropOldest)
/// let journal = prices.subscribe(capacity: 1000, whenSlow: .wait)
/// ```
///
/// Each subscriber chooses what happens when it is slow, so one slow reader need not block the others, as it does with
/// a loop over Go channels. All subscribers see the elements in the same order.
public final class Broadcast<Element: Sendable>: Sendable {
    @usableFromInline
    typealias State = BroadcastState<Element, Parked<Void>, Parked<Element?>>

    @usableFromInline
    let state = Locked(State())

    @inlinable
    public init() {}

    @inlinable
    public var subscriberCount: Int { state.withLock { $0.subscriberCount } }

    /// The number of tasks that are waiting to publish.
    @inlinable
    public var waiting: Int { state.withLock { $0.waiting } }

    @inlinable
    public var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Returns a subscription to all later elements. It lasts until it is cancelled or deallocated.
    ///
    /// - Parameters:
    ///   - capacity: the size of its buffer, at least 1.
    ///   - policy: what happens when the buffer is full.
    ///   - first: an initial element, such as the current state before its changes.
    @inlinable
    public func subscribe(
        capacity: Int, whenSlow policy: BroadcastPolicy, startingWith first: Element? = nil
    ) -> BroadcastSubscription<Element> {
        precondition(capacity > 0, "a subscriber's capacity must be at least 1")
        let id = state.withLock { $0.subscribe(capacity: capacity, policy: policy, first: first) }
        return BroadcastSubscription(self, id)
    }

    /// Sends `element` to every subscriber, waiting while one with the policy `wait` has no room.
    ///
    /// - Throws: `CancellationError` if the task is cancelled while it waits; `ChannelClosed` if the broadcast is
    ///   closed before or during the wait. In both cases no subscriber gets the element.
    @inlinable
    public func publish(_ element: Element) async throws {
        if try tryPublish(element) { return }
        try await state.park { state, parked in
            if state.isClosed { return .completed(.failure(ChannelClosed(cause: state.cause))) }
            guard let actions = state.publish(element) else { return .waiting(state.enqueue(element, parked)) }
            return .completed(.success(())) { self.act(actions) }
        } leave: { state, ticket in
            Departure(state.cancel(publisher: ticket))
        }
    }

    /// Sends `element` to every subscriber, if that needs no waiting.
    ///
    /// - Returns: false if it would have to wait; no subscriber then gets the element.
    /// - Throws: `ChannelClosed`.
    @inlinable
    public func tryPublish(_ element: Element) throws(ChannelClosed) -> Bool {
        let actions = try state.withLock { state throws(ChannelClosed) in
            if state.isClosed { throw ChannelClosed(cause: state.cause) }
            return state.publish(element)
        }
        guard let actions else { return false }
        act(actions)
        return true
    }

    /// Ends every subscription after its buffered elements, and fails waiting publishers. Only the first close counts.
    public func close() {
        act(state.withLock { $0.close(nil) })
    }

    /// Closes like `close()`, but each subscriber gets `error` instead of the end once it has read its buffer.
    public func close(throwing error: any Error) {
        act(state.withLock { $0.close(error) })
    }

    /// Performs the actions of a state change, outside the lock.
    @inlinable
    func act(_ actions: State.Actions) {
        for (receiver, reception) in actions.receptions { receiver.resume(with: reception.result) }
        for publisher in actions.published { publisher.resume() }
        guard !actions.rejected.isEmpty else { return }
        let error = ChannelClosed(cause: state.withLock { $0.cause })
        for publisher in actions.rejected { publisher.resume(throwing: error) }
    }
}

extension BroadcastState.Reception {
    @inlinable
    var result: Result<Element?, any Error> {
        switch self {
        case .element(let element): .success(element)
        case .ended(nil): .success(nil)
        case .ended(let error?): .failure(error)
        case .disconnected(let error): .failure(error)
        }
    }
}
