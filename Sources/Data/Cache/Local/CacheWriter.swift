public import ApusPrimitives

/// The part of a `LocalCache` that only one thread changes at a time.
// Safe: its pointers are followed only under the lock that it is kept in.
@usableFromInline
struct CacheWriter: @unchecked Sendable {
    /// Unlinked nodes are freed in batches of this many, or of a 64th of the capacity.
    private static let batch = 64
    /// How many slots each write searches for expired entries.
    private static let sweep = 4

    private let readers: CacheReaders
    private let capacity: Int
    private var policy: EvictionPolicy
    private(set) var count = 0
    private(set) var evictions = 0
    private var usedSlots = 0
    private var cursor = 0
    private var hasExpiring = false
    private var retired: [(epoch: UInt, node: CacheNode.Pointer)] = []
    private var retiredTables: [(epoch: UInt, table: NodeTable)] = []
    private var retiredWeight = 0

    init(readers: CacheReaders, capacity: Int) {
        (self.readers, self.capacity, policy) = (readers, capacity, EvictionPolicy(capacity: capacity))
    }

    var weight: Int { policy.weight }

    @usableFromInline
    mutating func insert(_ node: CacheNode.Pointer, replacing old: CacheNode.Pointer?) {
        if let old { policy.remove(old) }
        policy.place(node, replacing: old)
        while let victim = policy.evict(for: node) {
            unlink(victim)
            evictions += 1
        }
        policy.append(node)
        readers.publish(tick: policy.tick)
        hasExpiring = hasExpiring || node.pointee.expires != .distantFuture
        if let old {
            readers.table.replace(old, with: node)
            return retire(old)
        }
        if usedSlots * 2 > readers.table.mask { rebuildTable() }
        if readers.table.insert(node) { usedSlots += 1 }
        count += 1
    }

    @usableFromInline
    mutating func remove(_ node: CacheNode.Pointer) {
        policy.remove(node)
        unlink(node)
    }

    /// Removes the expired entries in the next few slots.
    @usableFromInline
    mutating func sweep(at now: @autoclosure () -> MonotonicTime) {
        guard hasExpiring else { return }
        let now = now()
        cursor = (cursor + Self.sweep) & readers.table.mask
        removeAll(in: cursor..<cursor + Self.sweep) { $0.pointee.expires <= now }
    }

    mutating func removeAll(in slots: Range<Int>? = nil, where isGone: (CacheNode.Pointer) -> Bool) {
        let table = readers.table
        for slot in slots ?? 0..<table.mask + 1 {
            if let node = table.node(in: slot), isGone(node) { remove(node) }
        }
    }

    /// The nodes that no reader can see any more; the caller frees them outside the lock.
    @usableFromInline
    mutating func reclaim(isForced: Bool = false) -> [CacheNode.Pointer] {
        guard isForced || retired.count >= Self.batch || retiredWeight > capacity / 64 || !retiredTables.isEmpty
        else { return [] }
        let oldest = readers.advance()
        while let first = retiredTables.first, first.epoch < oldest {
            retiredTables.removeFirst().table.cells.deallocate()
        }
        let free = retired.prefix { $0.epoch < oldest }.map(\.node)
        if !free.isEmpty { retired.removeFirst(free.count) }
        for node in free { retiredWeight -= node.pointee.weight }
        return free
    }

    private mutating func unlink(_ node: CacheNode.Pointer) {
        readers.table.replace(node, with: nil)
        count -= 1
        retire(node)
    }

    private mutating func retire(_ node: CacheNode.Pointer) {
        retired.append((readers.epoch, node))
        retiredWeight += node.pointee.weight
    }

    private mutating func rebuildTable() {
        let (old, new) = (readers.table, NodeTable(for: count + 1))
        for slot in 0...old.mask {
            if let node = old.node(in: slot) { new.insert(node) }
        }
        readers.publish(new)
        retiredTables.append((readers.epoch, old))
        usedSlots = count
    }
}
