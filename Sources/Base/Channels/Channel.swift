public import ApusPrimitives

/// A typed FIFO channel between tasks, as in Go. Each element is received exactly once.
///
/// With a capacity of 0 (the default) it is a rendezvous: `send` returns when a receiver has the element. Otherwise
/// `send` waits only while the buffer is full. After `close`, the buffered elements are still received, and then
/// `receive` returns nil.
///
/// **Cancellation.** An operation that waits ends with `CancellationError` when its task is cancelled, and then it has not
/// happened: a cancelled `send` delivered nothing (its element is destroyed), a cancelled `receive` took nothing.
/// Operations that need not wait go through even in a cancelled task, so that a channel can be drained.
///
/// Elements need not be `Sendable` or copyable, because the sender transfers them (`sending`).
///
/// Source: C. A. R. Hoare, "Communicating Sequential Processes" (1978); the promises are those of the Go language
/// specification (channel types, send statements, receive operator, close) and of the Go memory model.
// Safe: `state` is accessed only while `lock` is held, so it needs no run-time exclusivity check either.
public final class Channel<Element: ~Copyable>: @unchecked Sendable {
    @usableFromInline let lock = ShortLock()
    @exclusivity(unchecked) @usableFromInline var state: ChannelState<Element, ChannelWaiter>

    /// - Parameter capacity: the size of the buffer in elements, 0 or more. It is allocated up front.
    @inlinable
    public init(capacity: Int = 0) {
        precondition(capacity >= 0, "a channel's capacity must not be negative")
        state = ChannelState(capacity: capacity)
    }

    /// The size of the buffer in elements; 0 for a rendezvous channel.
    @inlinable
    public var capacity: Int { state.buffer.capacity }

    /// The number of buffered elements.
    @inlinable
    public var count: Int {
        lock.lock()
        defer { lock.unlock() }
        return state.buffer.count
    }

    /// Whether `close` was called; elements may still be waiting.
    @inlinable
    public var isClosed: Bool {
        lock.lock()
        defer { lock.unlock() }
        return state.isClosed
    }

    /// Closes the channel. Receivers get the buffered elements and then nil; waiting and later senders get
    /// `ChannelClosed`.
    ///
    /// - Returns: false when it was closed before; only the first close counts.
    @discardableResult
    public func close() -> Bool {
        close(cause: nil)
    }

    /// Closes the channel with an error. Receivers get the buffered elements and then this error; senders get
    /// `ChannelClosed` with this error as its cause.
    ///
    /// - Returns: false when it was closed before; only the first close counts.
    @discardableResult
    public func close(throwing error: any Error) -> Bool {
        close(cause: error)
    }

    /// Determines the order in which `select` locks channels.
    @inlinable
    var address: UInt { UInt(bitPattern: ObjectIdentifier(self)) }

    private func close(cause: (any Error)?) -> Bool {
        lock.lock()
        let waiters = state.close(cause)
        lock.unlock()
        guard let waiters else { return false }
        for waiter in waiters { waiter.resume(.closed) }
        return true
    }
}

/// A reference to a node that a cancellation handler can capture.
// Safe: the node is accessed only under the channel's lock, and before the operation that owns it has ended.
@usableFromInline
struct ChannelQueueEntry<Element: ~Copyable>: @unchecked Sendable {
    @usableFromInline let node: ChannelNode<Element, ChannelWaiter>.Reference

    @inlinable
    init(_ node: ChannelNode<Element, ChannelWaiter>.Reference) {
        self.node = node
    }
}
