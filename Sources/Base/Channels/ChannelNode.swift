/// The queue node of one waiting operation at one channel. The channel reuses its nodes.
@usableFromInline
struct ChannelNode<Element: ~Copyable, Waiter>: ~Copyable {
    @usableFromInline typealias Reference = UnsafeMutablePointer<ChannelNode<Element, Waiter>>

    /// The element that a sender is sending, or that a receiver was handed.
    @usableFromInline var parcel: ChannelParcel<Element>?
    /// nil unless the node is in a queue.
    @usableFromInline var waiter: Waiter?
    @usableFromInline var next: Reference?
    @usableFromInline var previous: Reference?

    @inlinable
    init() {}
}

/// An intrusive FIFO queue of the waiters at one end of a channel, with removal from the middle.
@usableFromInline
struct ChannelQueue<Element: ~Copyable, Waiter> {
    @usableFromInline typealias Reference = ChannelNode<Element, Waiter>.Reference

    @usableFromInline var first: Reference?
    @usableFromInline var last: Reference?

    @inlinable
    init() {}

    @inlinable
    mutating func append(_ node: Reference) {
        node.pointee.next = nil
        node.pointee.previous = last
        if let last { last.pointee.next = node } else { first = node }
        last = node
    }

    @inlinable
    mutating func remove(_ node: Reference) {
        let next = node.pointee.next
        let previous = node.pointee.previous
        if let previous { previous.pointee.next = next } else { first = next }
        if let next { next.pointee.previous = previous } else { last = previous }
    }
}

extension ChannelQueue where Element: ~Copyable, Waiter: ChannelWaiting {
    /// Removes and returns the first waiter that can be claimed. Drops earlier ones whose `select` was already decided.
    @inlinable
    mutating func claimFirst() -> Reference? {
        while let node = first {
            remove(node)
            if node.pointee.waiter!.claim() { return node }
            node.pointee.waiter = nil
        }
        return nil
    }
}
