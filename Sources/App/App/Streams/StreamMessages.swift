import ApusChannels
import ApusPrimitives
import NIOCore

/// The encoded messages of a component's streams, which all clients in the process share.
///
/// A client holds only the IDs of its messages and the chunk that it is sending, so one that stalls keeps no message in
/// memory. A message that has been evicted is read from the log again.
struct StreamMessages: Sendable {
    /// The log has lost a message after a client was given its ID.
    private struct ExpiredError: Error {}

    /// Two generations of messages. The older one is dropped when the younger one has half of the capacity.
    private struct Cache {
        var maxBytes: Int = StreamMessages.maxCachedBytes
        private var young: [Int64: [ByteBuffer]] = [:]
        private var old: [Int64: [ByteBuffer]] = [:]
        private var youngBytes: Int = 0

        subscript(id: Int64) -> [ByteBuffer]? { young[id] ?? old[id] }

        mutating func insert(_ chunks: [ByteBuffer], for id: Int64) {
            guard young.updateValue(chunks, forKey: id) == nil else { return }
            youngBytes += chunks.reduce(0) { $0 + $1.capacity + StreamMessages.chunkOverheadBytes }
            guard youngBytes >= maxBytes / 2 else { return }
            old = exchange(&young, with: [:])
            youngBytes = 0
        }
    }

    /// The components of a process share this capacity equally.
    static let maxCachedBytes: Int = 32 << 20
    /// Each chunk is an allocation of its own, because a slice would keep its whole message in memory.
    static let chunkBytes: Int = 16 << 10
    private static let chunkOverheadBytes: Int = 192
    private static let maxConcurrentReads: Int = 4

    private let log: StreamLog
    private let cache: Locked<Cache> = Locked(Cache())
    private let reads: Semaphore = Semaphore(permits: maxConcurrentReads)

    init(of log: StreamLog) { self.log = log }

    func setCapacity(bytes: Int) { cache.withLock { $0.maxBytes = bytes } }

    /// Reads those of the messages that are missing and fit into a page, and returns them by their IDs.
    @discardableResult
    func load(_ ids: some Sequence<Int64>) async throws -> [Int64: [ByteBuffer]] {
        let missing: [Int64] = cache.withLock { cache in ids.filter { cache[$0] == nil } }
        guard !missing.isEmpty else { return [:] }
        var loaded: [Int64: [ByteBuffer]] = [:]
        for (id, data) in try await log.data(of: missing) { loaded[id] = add(data, id: id) }
        return loaded
    }

    /// Encodes a message into the cache, and returns its chunks.
    @discardableResult
    func add(_ data: String, id: Int64) -> [ByteBuffer] {
        // The data is compact JSON, which has no line ends.
        var text: ByteBuffer = ByteBuffer(string: "id: \(id)\ndata: \(data)\n\n")
        var chunks: [ByteBuffer] = []
        while text.readableBytes > 0, let slice = text.readSlice(length: min(text.readableBytes, Self.chunkBytes)) {
            chunks.append(slice.withUnsafeReadableBytes { ByteBuffer(bytes: $0) })
        }
        cache.withLock { $0.insert(chunks, for: id) }
        return chunks
    }

    /// Returns the text of some items, if all are in memory and fit into one chunk.
    func text(of items: [StreamClient.Item]) -> ByteBuffer? {
        var text: ByteBuffer = ByteBuffer()
        for item in items {
            let chunks: [ByteBuffer]? =
                switch item {
                case .stored(let id): cache.withLock { $0[id] }
                case .transient(let own): [own]
                case .heartbeat: nil
                }
            guard let chunks, chunks.count == 1, text.readableBytes + chunks[0].readableBytes <= Self.chunkBytes else {
                return nil
            }
            text.writeImmutableBuffer(chunks[0])
        }
        return text
    }

    /// Writes messages in chunks, until one brings the total to `maxBytes`. Returns the number of messages.
    @concurrent @discardableResult
    func send(
        _ ids: [Int64], maxBytes: Int = .max, to write: @concurrent (ByteBuffer) async throws -> Void
    ) async throws -> Int {
        var pending: ByteBuffer = ByteBuffer()
        var bytes: Int = 0
        var index: Int = 0
        var number: Int = 0
        while index < ids.count, number > 0 || bytes < maxBytes {
            let (chunk, isLast): (ByteBuffer, Bool) = try await chunk(number, ofFirst: ids[index...])
            if pending.readableBytes + chunk.readableBytes > Self.chunkBytes {
                try await write(exchange(&pending, with: ByteBuffer()))
            }
            // Only small messages are copied, so that they share a write.
            if pending.readableBytes == 0 { pending = chunk } else { pending.writeImmutableBuffer(chunk) }
            bytes += chunk.readableBytes
            number = isLast ? 0 : number + 1
            if isLast { index += 1 }
        }
        if pending.readableBytes > 0 { try await write(pending) }
        return index
    }

    /// Returns a chunk of the first message. If that is missing, the following ones are read with it.
    private func chunk(_ number: Int, ofFirst ids: ArraySlice<Int64>) async throws -> (ByteBuffer, isLast: Bool) {
        let id: Int64 = ids[ids.startIndex]
        var chunks: [ByteBuffer]? = cache.withLock { $0[id] }
        if chunks == nil {
            chunks = try await reads.withPermit {
                // Another client may have read it while this one waited.
                if let chunks = cache.withLock({ $0[id] }) { return chunks }
                return try await load(ids)[id] ?? cache.withLock { $0[id] }
            }
        }
        guard let chunks, number < chunks.count else { throw ExpiredError() }
        return (chunks[number], number == chunks.count - 1)
    }
}
