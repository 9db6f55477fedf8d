public import ApusPrimitives
public import ApusResilience

/// A cache in memory, bounded by weight, whose reads take no lock.
///
/// ```swift
/// let pages = LocalCache<String, [UInt8]>(maxWeight: 64 << 20)
/// pages.set(page, for: "/about", weight: page.count, ttl: .seconds(60))
/// let cached = pages["/about"]
/// ```
///
/// Writes are serialized. `Cache` adds loading, a shared tier and invalidation.
// Safe: the writer is locked; readers see only complete nodes, which are not freed while a reader may access them.
public final class LocalCache<Key: Hashable & Sendable, Value: Sendable>: @unchecked Sendable {
    /// Counts since the cache was created, and its current size.
    public struct Statistics: Hashable, Sendable {
        public let hits: Int
        public let misses: Int
        public let evictions: Int
        /// Includes expired entries that have not been removed yet.
        public let count: Int
        public let weight: Int
    }

    @usableFromInline typealias Content = (key: Key, value: Value)

    public let maxWeight: Int
    @usableFromInline let time: TimeSource
    @usableFromInline let readers: CacheReaders
    @usableFromInline let writer: Locked<CacheWriter>

    /// - Parameter maxWeight: the sum of the entries' weights, in any unit; 0 or less keeps nothing.
    public init(maxWeight: Int, time: TimeSource = .continuous) {
        self.maxWeight = min(max(maxWeight, 0), .max / 8)
        self.time = time
        readers = CacheReaders(table: NodeTable(for: 0))
        writer = Locked(CacheWriter(readers: readers, capacity: self.maxWeight))
    }

    deinit {
        removeAll()
        readers.table.cells.deallocate()
        readers.words.deallocate()
    }

    /// The value, unless it has expired. Counts as a use.
    @inlinable
    public subscript(key: Key) -> Value? { value(for: key, at: time.now()) }

    /// - Parameter now: read only for an entry that expires.
    @inlinable
    func value(for key: Key, at now: @autoclosure () -> MonotonicTime) -> Value? {
        let hash = key.hashValue
        let slot = readers.enter()
        var value: Value?
        if let node = find(key, hash: hash), node.pointee.expires == .distantFuture || now() < node.pointee.expires {
            node.pointee.touch(at: readers.tick)
            value = CacheNode.content(of: node, as: Content.self).pointee.value
        }
        readers.leave(slot, isHit: value != nil)
        return value
    }

    /// Stores the value, and evicts others to make room. One that weighs more than `maxWeight` only removes the old value.
    ///
    /// - Parameters:
    ///   - weight: less than 1 counts as 1.
    ///   - ttl: nil keeps it until it is evicted.
    @inlinable
    public func set(_ value: Value, for key: Key, weight: Int = 1, ttl: Duration? = nil) {
        guard max(weight, 1) <= maxWeight else { return remove(key) }
        let hash = key.hashValue
        let expires = ttl.map { time.now() + $0 } ?? .distantFuture
        let node = CacheNode.make(
            CacheNode(hash: hash, expires: expires, weight: max(weight, 1)), with: (key, value) as Content)
        write { writer in
            writer.sweep(at: time.now())
            writer.insert(node, replacing: find(key, hash: hash))
        }
    }

    @inlinable
    public func remove(_ key: Key) {
        let hash = key.hashValue
        write { writer in
            if let node = find(key, hash: hash) { writer.remove(node) }
        }
    }

    public func removeAll() {
        write(isFreeing: true) { $0.removeAll { _ in true } }
    }

    /// Frees all expired and removed entries, in time linear in the count. Writes also do this incrementally.
    public func removeExpired() {
        let now = time.now()
        write(isFreeing: true) { $0.removeAll { $0.pointee.expires <= now } }
    }

    public var statistics: Statistics {
        let (hits, misses) = readers.counts
        return writer.withLock {
            Statistics(hits: hits, misses: misses, evictions: $0.evictions, count: $0.count, weight: $0.weight)
        }
    }

    /// Returns the value even if it has expired. Does not count as a use.
    func peek(_ key: Key) -> Value? {
        let hash = key.hashValue
        return writer.withLock { _ in
            find(key, hash: hash).map { CacheNode.content(of: $0, as: Content.self).pointee.value }
        }
    }

    /// All entries, in no particular order. Reading them does not count as a use.
    var contents: [Content] {
        writer.withLock { _ in
            (0...readers.table.mask).compactMap(readers.table.node).map {
                CacheNode.content(of: $0, as: Content.self).pointee
            }
        }
    }

    @inlinable
    func find(_ key: Key, hash: Int) -> CacheNode.Pointer? {
        readers.table.find(hash) { CacheNode.content(of: $0, as: Content.self).pointee.key == key }
    }

    @inlinable
    func write(isFreeing: Bool = false, _ change: (inout CacheWriter) -> Void) {
        let free = writer.withLock { writer in
            change(&writer)
            return writer.reclaim(isForced: isFreeing)
        }
        // Outside the lock, because a value's `deinit` may run arbitrary code.
        for node in free {
            CacheNode.content(of: node, as: Content.self).deinitialize(count: 1)
            node.deallocate()
        }
    }
}
