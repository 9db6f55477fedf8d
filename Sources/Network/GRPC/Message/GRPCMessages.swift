import NIOCore

/// The incoming messages of a stream, for one reader at a time. The peer can send only as fast as they are read.
public struct GRPCMessages<Element: Sendable>: AsyncSequence, Sendable {
    public typealias Failure = any Error

    private let take: @Sendable () async throws -> Element?

    init(_ take: @escaping @Sendable () async throws -> Element?) {
        self.take = take
    }

    /// Returns the next message, or nil after the last.
    ///
    /// - Throws: the `GRPCError` that ended the stream; `CancellationError` if the task or the call was cancelled.
    public func next() async throws -> Element? {
        try await take()
    }

    public func makeAsyncIterator() -> Iterator {
        Iterator(messages: self)
    }

    public struct Iterator: AsyncIteratorProtocol {
        let messages: GRPCMessages

        public func next() async throws -> Element? {
            try await messages.next()
        }

        public func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> Element? {
            try await messages.next()
        }
    }

    func map<Mapped>(_ transform: @escaping @Sendable (Element) throws -> Mapped) -> GRPCMessages<Mapped> {
        GRPCMessages<Mapped> { try await next().map(transform) }
    }

    func only() async throws -> Element {
        guard let element = try await next() else {
            throw GRPCError(.internalError, "the stream ended without its message", reach: .answered)
        }
        guard try await next() == nil else {
            throw GRPCError(.internalError, "a second message where one was expected", reach: .answered)
        }
        return element
    }
}

/// Sends the messages of a stream. Several tasks may use it concurrently.
public struct GRPCMessageWriter<Element: Sendable>: Sendable {
    private let put: @Sendable (Element) async throws -> Void
    private let putAll: @Sendable ([Element]) async throws -> Void
    private let tryPut: @Sendable ([Element]) throws -> Bool

    init(
        _ put: @escaping @Sendable (Element) async throws -> Void,
        all putAll: @escaping @Sendable ([Element]) async throws -> Void,
        tryPut: @escaping @Sendable ([Element]) throws -> Bool
    ) {
        self.put = put
        self.putAll = putAll
        self.tryPut = tryPut
    }

    init(_ put: @escaping @Sendable (Element) async throws -> Void) {
        self.init(put, all: { for message in $0 { try await put(message) } }, tryPut: { _ in false })
    }

    /// Sends a message, and waits while the peer is not reading. At most 64 KiB plus one message wait in the stream's
    /// send queue, and the same amount can wait in the connection's buffer.
    ///
    /// - Throws: the `GRPCError` that ended the stream; `CancellationError` if the task or the call was cancelled.
    public func send(_ message: Element) async throws {
        try await put(message)
    }

    /// Sends several messages, which are enqueued together. It waits and throws as `send(_:)` does.
    public func send(contentsOf messages: [Element]) async throws {
        try await putAll(messages)
    }

    /// Sends all of the messages or none, without waiting.
    ///
    /// - Returns: false if the send queue has no room; use `send` then. On a client, the result is always false.
    /// - Throws: the `GRPCError` that ended the stream.
    public func offer(contentsOf messages: [Element]) throws -> Bool {
        try tryPut(messages)
    }

    func map<Mapped>(_ transform: @escaping @Sendable (Mapped) throws -> Element) -> GRPCMessageWriter<Mapped> {
        GRPCMessageWriter<Mapped>(
            { try await put(transform($0)) }, all: { try await putAll($0.map(transform)) },
            tryPut: { try tryPut($0.map(transform)) })
    }
}

extension GRPCMessageWriter<ByteBuffer> {
    init(_ pipe: MessagePipe, compresses: Bool, limit: Int) {
        let prepare: @Sendable (ByteBuffer) throws -> MessagePipe.Prepared = {
            try MessageEncoding.prepare($0, compresses: compresses, limit: limit)
        }
        self.init(
            {
                let (bytes, isCompressed) = try prepare($0)
                try await pipe.send(bytes, isCompressed: isCompressed)
            }, all: { try await pipe.send(contentsOf: $0.map(prepare)) },
            tryPut: { try pipe.offer(contentsOf: $0.map(prepare)) })
    }
}
