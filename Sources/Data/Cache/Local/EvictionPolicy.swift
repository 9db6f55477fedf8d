import Synchronization

/// Decides which entries stay: S3-FIFO (Yang et al., *FIFO queues are all you need for cache eviction*, SOSP 2023).
///
/// A new entry passes through a small queue, and moves on to the main one if it was used there. Two rules are added:
/// - An evicted key that returns enters the main queue only if it was used more recently than the victim there, as in
///   LIRS (Jiang and Zhang, SIGMETRICS 2002). So a looping scan larger than the cache still gets some hits.
/// - The queue that has only just evicted a returning key grows, as in ARC (Megiddo and Modha, FAST 2003).
struct EvictionPolicy {
    /// The maximum number of entries requeued for one eviction. Readers could otherwise keep the writer looping.
    private static let maxRounds = 4_096

    private let capacity: Int
    private let smallRange: ClosedRange<Int>
    /// A ghost at less than this distance would have been a hit in a slightly larger queue.
    private let nearMiss: Int
    private var smallTarget: Int
    private var small = NodeQueue()
    private var main = NodeQueue()
    private var smallGhosts: GhostQueue
    private var mainGhosts: GhostQueue
    private var admitted = 0

    /// - Parameter capacity: 0 to a quarter of `Int.max`.
    init(capacity: Int) {
        self.capacity = capacity
        smallTarget = max(1, capacity / 100)
        smallRange = smallTarget...max(1, capacity / 2)
        nearMiss = max(1, capacity / 33)
        smallGhosts = GhostQueue(maxWeight: 2 * capacity)
        mainGhosts = GhostQueue(maxWeight: nearMiss)
    }

    var weight: Int { small.weight + main.weight }

    /// A coarse clock with 32 ticks per capacity of new entries. The low bits stay free for the use count.
    var tick: UInt32 { UInt32(truncatingIfNeeded: admitted / max(1, capacity / 32)) << 2 }

    /// Chooses the queue of a node that is about to be appended.
    ///
    /// - Parameter old: the replaced node, whose queue and use count it inherits.
    mutating func place(_ node: CacheNode.Pointer, replacing old: CacheNode.Pointer?) {
        if let old {
            node.pointee.isInMain = old.pointee.isInMain
            node.pointee.use.store(old.pointee.use.load(ordering: .relaxed), ordering: .relaxed)
        } else {
            admitted &+= node.pointee.weight
            node.pointee.isInMain = deservesMain(node.pointee.hash, weight: node.pointee.weight)
            node.pointee.use.store(tick, ordering: .relaxed)
        }
    }

    /// Removes a node to make room for `node`, which weighs at most the capacity; nil once there is room.
    mutating func evict(for node: CacheNode.Pointer) -> CacheNode.Pointer? {
        while weight + node.pointee.weight > capacity {
            if let victim = nextVictim(comingToSmall: node.pointee.isInMain ? 0 : node.pointee.weight) { return victim }
        }
        return nil
    }

    mutating func append(_ node: CacheNode.Pointer) {
        if node.pointee.isInMain { main.append(node) } else { small.append(node) }
    }

    mutating func remove(_ node: CacheNode.Pointer) {
        if node.pointee.isInMain { main.remove(node) } else { small.remove(node) }
    }

    private func mainHasRoom(for weight: Int) -> Bool { main.weight + weight <= capacity - smallTarget }

    private mutating func deservesMain(_ hash: Int, weight: Int) -> Bool {
        guard let ghost = smallGhosts.take(hash) else {
            if mainGhosts.take(hash) != nil { smallTarget = max(smallTarget - 2 * weight, smallRange.lowerBound) }
            return false
        }
        if ghost.distance < nearMiss { smallTarget = min(smallTarget + 2 * weight, smallRange.upperBound) }
        guard self.weight + weight > capacity, !mainHasRoom(for: weight), let victim = mainVictim() else { return true }
        return Int32(bitPattern: victim.pointee.lastUse &- ghost.lastUse) < 0
    }

    /// Evicts and returns an entry, or returns nil if it has promoted one to the main queue instead.
    private mutating func nextVictim(comingToSmall: Int) -> CacheNode.Pointer? {
        if let node = small.oldest, small.weight + comingToSmall > smallTarget || main.oldest == nil {
            small.remove(node)
            guard node.pointee.uses > 0 || mainHasRoom(for: node.pointee.weight) else {
                smallGhosts.remember(node)
                return node
            }
            node.pointee.setUses(0)
            node.pointee.isInMain = true
            main.append(node)
            return nil
        }
        guard let node = mainVictim() else { return nil }
        main.remove(node)
        mainGhosts.remember(node)
        return node
    }

    /// Rotates the main queue until its oldest entry has no uses left.
    private mutating func mainVictim() -> CacheNode.Pointer? {
        for _ in 0..<Self.maxRounds {
            guard let node = main.oldest, case let uses = node.pointee.uses, uses > 0 else { break }
            node.pointee.setUses(uses - 1)
            main.remove(node)
            main.append(node)
        }
        return main.oldest
    }
}
