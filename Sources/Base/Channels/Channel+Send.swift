public import ApusPrimitives

extension Channel where Element: ~Copyable {
    /// Sends `element`, and waits while the channel is full (with a capacity of 0: until a receiver takes it).
    ///
    /// - Throws: `ChannelClosed` when the channel is closed, before or meanwhile; `CancellationError` when the task is
    ///   cancelled while it waits. In both cases nothing was sent, and the element is destroyed.
    @inlinable
    public func send(_ element: consuming sending Element) async throws {
        var parcel = ChannelParcel?(ChannelParcel(element))
        lock.lock()
        switch state.send(&parcel) {
        case .buffered:
            lock.unlock()
        case .handed(let receiver):
            lock.unlock()
            receiver.resume(.done)
        case .closed:
            lock.unlock()
            throw closedError()
        case .full:
            let handle = ChannelQueueEntry(state.reserve())
            handle.node.pointee.parcel = parcel.take()
            lock.unlock()
            try await waitToSend(handle)
        }
    }

    /// Sends `element` if that needs no waiting, and otherwise returns it.
    @inlinable
    public func trySend(_ element: consuming sending Element) -> sending SendAttempt<Element> {
        var parcel = ChannelParcel?(ChannelParcel(element))
        lock.lock()
        let action = state.send(&parcel)
        lock.unlock()
        switch action {
        case .buffered:
            return .sent
        case .handed(let receiver):
            receiver.resume(.done)
            return .sent
        case .closed:
            return .closed(parcel.take()!.open())
        case .full:
            return .full(parcel.take()!.open())
        }
    }

    @inlinable
    func closedError() -> ChannelClosed {
        lock.lock()
        defer { lock.unlock() }
        return ChannelClosed(cause: state.cause)
    }

    @inlinable
    func waitToSend(_ handle: ChannelQueueEntry<Element>) async throws {
        let wake = await suspendCancellably {
            self.lock.lock()
            let waiter = self.state.withdrawSender(handle.node)
            self.lock.unlock()
            waiter?.resume(.cancelled)
        } _: {
            self.parkSender(handle, $0)
        }
        lock.lock()
        let unsent = state.release(handle.node)
        let cause = state.cause
        lock.unlock()
        _ = consume unsent
        switch wake {
        case .done: return
        case .closed: throw ChannelClosed(cause: cause)
        case .cancelled: throw CancellationError()
        }
    }

    /// Retries the send under the lock, and parks the task if the channel is still full. Cancellation sets its flag
    /// before it runs the handler, so either this sees the flag or the handler finds the node.
    @inlinable
    func parkSender(_ handle: ChannelQueueEntry<Element>, _ continuation: UnsafeContinuation<ChannelWake, Never>) {
        let node = handle.node
        lock.lock()
        if Task.isCancelled {
            lock.unlock()
            return continuation.resume(returning: .cancelled)
        }
        switch state.send(&node.pointee.parcel) {
        case .buffered:
            lock.unlock()
            continuation.resume(returning: .done)
        case .handed(let receiver):
            lock.unlock()
            receiver.resume(.done)
            continuation.resume(returning: .done)
        case .closed:
            lock.unlock()
            continuation.resume(returning: .closed)
        case .full:
            state.parkSender(node, .task(continuation))
            lock.unlock()
        }
    }
}
