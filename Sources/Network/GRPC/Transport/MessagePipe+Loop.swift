import ApusPrimitives
import DequeModule
import NIOCore

extension MessagePipe {
    /// Takes the complete messages from `decoder`, to which `count` bytes have just been added.
    ///
    /// In HTTP/2, the peer can send more only when we grant it flow-control credit for the bytes received. Credit is
    /// normally delayed until the application has read the messages, which slows the peer down. If no message is
    /// waiting to be read, credit is granted immediately, so that the peer can finish an incomplete message.
    ///
    /// - Returns: the credit to grant now, in bytes.
    func feed(_ decoder: inout MessageDecoder, _ count: Int) throws(GRPCError) -> Int {
        var free = 0
        var kept =
            count
            + state.withLock { state in
                defer { state.heldOfPartial = 0 }
                return state.heldOfPartial
            }
        var pending = decoder.pendingBytes
        while let message = try decoder.next() {
            let size = pending - decoder.pendingBytes
            pending = decoder.pendingBytes
            let held = min(size, kept)
            kept -= held
            if received(message, heldBytes: held, cameWith: count) { free += held }
        }
        guard kept > 0 else { return free }
        return state.withLock { state in
            if state.incoming.isEmpty { return free + kept }
            state.heldOfPartial = kept
            return free
        }
    }

    /// A queued message is a slice of a read buffer, and keeps that whole buffer in memory. To avoid the waste, the
    /// message is copied if `buffer capacity > storageRatio * max(message size, size of the last read)`.
    static let storageRatio = 16

    /// Hands a message to the waiting reader and returns true, or queues the message and returns false.
    ///
    /// - Parameter heldBytes: the flow-control credit to grant when the application takes the message from the queue.
    /// - Parameter count: the number of bytes that have just arrived from the peer. See `storageRatio` for its use.
    private func received(_ message: ByteBuffer, heldBytes: Int, cameWith count: Int) -> Bool {
        let reader = state.withLock { state -> CheckedContinuation<ByteBuffer?, any Error>? in
            if let reader = state.reader {
                state.reader = nil
                return reader.continuation
            }
            let isSmall = message.storageCapacity > Self.storageRatio * max(count, message.readableBytes)
            state.incoming.append(
                Incoming(message: isSmall ? message.compacted() : message, heldBytes: heldBytes))
            return nil
        }
        reader?.resume(returning: message)
        return reader != nil
    }

    /// Ends the incoming messages. Only the first call has an effect.
    func receivedEnd(_ end: Result<Void, GRPCError>) {
        let reader = state.withLock { state -> CheckedContinuation<ByteBuffer?, any Error>? in
            guard state.incomingEnd == nil else { return nil }
            state.incomingEnd = end
            defer { state.reader = nil }
            return state.reader?.continuation
        }
        switch end {
        case .success: reader?.resume(returning: nil)
        case .failure(let error): reader?.resume(throwing: error)
        }
    }

    /// Fails the stream. Writers get `error` immediately; the reader gets it after reading the queued messages.
    func failed(_ error: GRPCError) {
        receivedEnd(.failure(error))
        let writers = state.withLock { state in
            state.failure = state.failure ?? error
            state.outgoing = []
            state.outgoingBytes = 0
            return state.takeWriters()
        }
        for writer in writers { writer.resume(throwing: error) }
    }

    /// Returns the pending output, or nothing while the stream's HTTP/2 send queue is full.
    func takeOutgoing() -> [Outgoing] {
        state.withLock { state in
            state.isPosted = false
            guard !state.isFull else { return [] }
            defer {
                state.outgoing = []
                state.outgoingBytes = 0
            }
            return state.outgoing
        }
    }

    func sent(isFull: Bool) {
        let writers = state.withLock { state -> [CheckedContinuation<Void, any Error>] in
            state.isFull = isFull
            return state.mustWait ? [] : state.takeWriters()
        }
        for writer in writers { writer.resume() }
    }
}

extension MessagePipe.State {
    fileprivate mutating func takeWriters() -> [CheckedContinuation<Void, any Error>] {
        defer { writers = [:] }
        return writers.sorted { $0.key < $1.key }.map(\.value)
    }
}

extension ByteBuffer {
    /// Returns a copy of the readable bytes in new storage, so that a small slice does not keep a large buffer alive.
    fileprivate func compacted() -> ByteBuffer {
        var copy = ByteBuffer()
        copy.reserveCapacity(readableBytes)
        copy.writeImmutableBuffer(self)
        return copy
    }
}
