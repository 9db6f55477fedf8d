extension ChannelState where Element: ~Copyable {
    /// Returns a node for an operation that may have to wait.
    @inlinable
    mutating func reserve() -> Node {
        guard let node = spare else {
            let node = Node.allocate(capacity: 1)
            node.initialize(to: ChannelNode())
            return node
        }
        spare = node.pointee.next
        return node
    }

    /// Recycles the node of a finished operation, and returns its element. The node must have left its queue.
    @inlinable
    mutating func release(_ node: Node) -> ChannelParcel<Element>? {
        let parcel = node.pointee.parcel.take()
        node.pointee.next = spare
        spare = node
        return parcel
    }

    /// Precondition: the node holds the element, and `send` has just returned `full`.
    @inlinable
    mutating func parkSender(_ node: Node, _ waiter: consuming Waiter) {
        node.pointee.waiter = waiter
        senders.append(node)
    }

    /// Precondition: `receive` has just returned `empty`.
    @inlinable
    mutating func parkReceiver(_ node: Node, _ waiter: consuming Waiter) {
        node.pointee.waiter = waiter
        receivers.append(node)
    }

    /// Removes a sender from its queue, if it is still there. Its element stays in the node.
    @inlinable
    mutating func withdrawSender(_ node: Node) -> Waiter? {
        guard let waiter = node.pointee.waiter.take() else { return nil }
        senders.remove(node)
        return waiter
    }

    @inlinable
    mutating func withdrawReceiver(_ node: Node) -> Waiter? {
        guard let waiter = node.pointee.waiter.take() else { return nil }
        receivers.remove(node)
        return waiter
    }

    /// - Returns: the waiters to wake, in FIFO order; nil if the channel was already closed.
    @inlinable
    mutating func close(_ cause: (any Error)?) -> [Waiter]? {
        guard !isClosed else { return nil }
        phase = .closed(cause)
        var waiters: [Waiter] = []
        while let node = receivers.claimFirst() { waiters.append(node.pointee.waiter.take()!) }
        while let node = senders.claimFirst() { waiters.append(node.pointee.waiter.take()!) }
        return waiters
    }
}
