@usableFromInline
protocol ChannelWaiting {
    /// Claims the waiter for the calling channel. Returns false if its `select` was already decided.
    func claim() -> Bool
}

/// The pure state machine of a channel: its buffer and its waiters.
///
/// Each input returns an action, which the caller performs after releasing the lock. A node belongs to the operation
/// that reserved it until that operation releases it. A node in a queue has its `waiter` set.
///
/// Invariants: receivers wait only while there is nothing to receive, and senders only while the buffer is full. The
/// exception is the nodes of an already decided `select`, which stay queued until it withdraws them.
@usableFromInline
struct ChannelState<Element: ~Copyable, Waiter: ChannelWaiting>: ~Copyable {
    @usableFromInline typealias Node = ChannelNode<Element, Waiter>.Reference

    @usableFromInline
    enum Phase {
        case open
        case closed((any Error)?)
    }

    @usableFromInline
    enum SendAction {
        case buffered
        /// The element is in the node of this receiver, which must be woken.
        case handed(Waiter)
        /// The caller keeps its element, as for `closed`.
        case full
        case closed
    }

    @usableFromInline
    enum ReceiveAction {
        case received
        /// The element of this waiting sender was taken, so it must be woken.
        case receivedFrom(Waiter)
        case empty
        case closed
    }

    @usableFromInline var buffer: ChannelBuffer<Element>
    @usableFromInline var senders = ChannelQueue<Element, Waiter>()
    @usableFromInline var receivers = ChannelQueue<Element, Waiter>()
    @usableFromInline var phase = Phase.open
    /// The free list of nodes, linked by `next`.
    @usableFromInline var spare: Node?

    @inlinable
    init(capacity: Int) {
        buffer = ChannelBuffer(capacity: capacity)
    }

    @inlinable
    deinit {
        var last = spare
        while let node = last {
            last = node.pointee.next
            node.deinitialize(count: 1)
            node.deallocate()
        }
    }

    @inlinable
    var isClosed: Bool {
        if case .closed = phase { true } else { false }
    }

    @inlinable
    var cause: (any Error)? {
        if case .closed(let cause) = phase { cause } else { nil }
    }

    /// Whether a send looks ready. It may still have to wait, if all waiting receivers were claimed elsewhere.
    @inlinable
    var maySend: Bool { !buffer.isFull || receivers.first != nil || isClosed }

    /// Whether a receive looks ready. It may still have to wait, if all waiting senders were claimed elsewhere.
    @inlinable
    var mayReceive: Bool { buffer.count > 0 || senders.first != nil || isClosed }

    /// Takes the element out of `parcel`, unless it returns `full` or `closed`.
    @inlinable
    mutating func send(_ parcel: inout ChannelParcel<Element>?) -> SendAction {
        if receivers.first != nil, let node = receivers.claimFirst() {
            node.pointee.parcel = parcel.take()
            return .handed(node.pointee.waiter.take()!)
        }
        if isClosed { return .closed }
        if buffer.isFull { return .full }
        buffer.append(parcel.take()!)
        return .buffered
    }

    /// Puts an element into `parcel`, unless it returns `empty` or `closed`.
    @inlinable
    mutating func receive(_ parcel: inout ChannelParcel<Element>?) -> ReceiveAction {
        if buffer.count > 0 {
            parcel = buffer.takeFirst()
            guard senders.first != nil, let node = senders.claimFirst() else { return .received }
            buffer.append(node.pointee.parcel.take()!)
            return .receivedFrom(node.pointee.waiter.take()!)
        }
        if senders.first != nil, let node = senders.claimFirst() {
            parcel = node.pointee.parcel.take()
            return .receivedFrom(node.pointee.waiter.take()!)
        }
        return isClosed ? .closed : .empty
    }
}
