import ApusChannels
public import ApusCoordination
import ApusKV
public import ApusPrimitives

/// The latest few messages of a topic in a `CoordinationStore`, for events that must survive a node without a broker.
///
/// It is not a `MessageBroker`: every follower gets every message in the same order, and keeps its own offset.
public struct SmallTopic: Sendable {
    /// The maximum size of one message with its key and headers.
    public static let maxMessageBytes = 16 << 10
    public static let maxCapacity = 10_000
    private static let pageMessages = 64
    /// Bounds the retries of `publish`. Each lost race means that another process has published a message.
    private static let maxRaces = 1000

    private let prefix: String
    private let capacity: Int
    private let store: any CoordinationStore
    private let lock = Semaphore(permits: 1)

    /// - Parameter capacity: how many messages are kept; 1...10,000.
    /// - Throws: `MessagingError`: `invalid`.
    public init(_ name: String, capacity: Int = 1000, store: any CoordinationStore) throws {
        try MessageLimits.check(name: name, of: "topic")
        guard (1...Self.maxCapacity).contains(capacity) else {
            throw MessagingError(.invalid, "a capacity of \(capacity): use 1 to \(Self.maxCapacity)")
        }
        (prefix, self.capacity, self.store) = ("apus/topics/\(name.normalizedName):", capacity, store)
    }

    /// - Returns: the message's offset. Offsets count from 0 without gaps.
    /// - Throws: `CoordinationError`, such as `fenced`; `MessagingError` for a message that is too large, or delayed.
    @discardableResult
    public func publish(_ message: Message, fencedBy token: FencingToken? = nil) async throws -> Int {
        guard message.byteCount <= Self.maxMessageBytes else {
            throw MessagingError(
                .tooLarge,
                "the message has \(message.byteCount) bytes; SmallTopic.maxMessageBytes is \(Self.maxMessageBytes)")
        }
        guard message.notBefore == nil else { throw MessagingError(.unsupported, "a small topic has no delays") }
        return try await lock.withPermit {
            for _ in 0..<Self.maxRaces {
                let last = try await store.get(counter)
                let offset = Int(last?.version ?? 0)
                var writes: [Operation] = [
                    .put(PutRequest(key: counter, value: .empty)),
                    .put(PutRequest(key: key(offset), value: Bytes(message.packed))),
                ]
                if offset >= capacity {
                    writes.append(.delete(DeleteRangeRequest(.range(key(0), key(offset - capacity + 1)))))
                }
                let request = TxnRequest(
                    compares: [.unchanged(counter, since: last?.modRevision ?? .zero)], success: writes, failure: [])
                if try await store.txn(request, fencedBy: token).succeeded { return offset }
            }
            throw MessagingError(.overloaded, "lost the race against other publishers \(Self.maxRaces) times")
        }
    }

    /// Calls `handler` for each message until the task is cancelled, and waits while the store is unavailable.
    ///
    /// - Parameter start: the first offset to read; nil starts at the oldest message that is kept.
    /// - Throws: what `handler` throws; `MessagingError` with `notFound` when messages were dropped before it got them, or the
    ///   store has lost them; a `CoordinationError` that is not retryable.
    public func follow(from start: Int? = nil, _ handler: (_ offset: Int, Message) async throws -> Void) async throws {
        var next = start
        while true {
            for pair in try await page(from: next ?? 0) {
                guard let offset = Int(pair.key.text.suffix(19)), offset == next ?? offset else {
                    throw MessagingError(.notFound, "the message \(next ?? 0) is no longer kept")
                }
                try await handler(offset, Message(packed: pair.value.array))
                next = offset + 1
            }
        }
    }

    /// Returns the next messages. If there are none, it waits for a change and returns an empty page.
    private func page(from offset: Int) async throws -> [KeyValue] {
        do {
            let page = try await store.range(RangeRequest(.range(key(offset), counter), limit: Self.pageMessages))
            guard page.kvs.isEmpty else { return page.kvs }
            guard try await store.get(counter)?.version ?? 0 >= offset else {
                throw MessagingError(.notFound, "the topic has not reached offset \(offset); was the store restored?")
            }
            for try await _ in try await store.watch(.key(counter), from: page.revision.next) { break }
        } catch let error as CoordinationError where error.retry != .never || error.code == .compacted {
            try await Task.sleep(for: .milliseconds(250))
        }
        try Task.checkCancellation()
        return []
    }

    /// The key whose version counts the messages. It sorts after their keys.
    private var counter: Bytes { Bytes(prefix + "count") }

    private func key(_ offset: Int) -> Bytes {
        Bytes(prefix + (String(repeating: "0", count: 19) + String(max(0, offset))).suffix(19))
    }
}
