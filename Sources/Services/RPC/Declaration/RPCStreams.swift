/// The values that the peer sends, in order. The buffer is bounded, so a slow reader makes the sender wait.
public struct RPCValues<Value: Sendable>: AsyncSequence, Sendable {
    public struct Iterator: AsyncIteratorProtocol {
        let take: @Sendable () async throws -> Value?

        /// - Throws: `Problem`, `CancellationError`.
        public mutating func next() async throws -> Value? { try await take() }
    }

    let take: @Sendable () async throws -> Value?

    public func makeAsyncIterator() -> Iterator { Iterator(take: take) }
}

/// Sends values to the peer. Sending suspends while the peer is not reading.
public struct RPCSender<Value: Sendable>: Sendable {
    let give: @Sendable (Value) async throws -> Void

    /// - Throws: `Problem`, `CancellationError`.
    public func send(_ value: Value) async throws { try await give(value) }
}
