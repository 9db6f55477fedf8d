public import Synchronization

/// A hash table with linear probing that any number of threads read while one writes. It never grows: it is replaced.
@usableFromInline
struct NodeTable {
    @usableFromInline typealias Cells = UnsafeMutablePointer<Atomic<UInt>>

    /// The mask, then one cell for each slot: `empty`, `removed` or the address of a node.
    @usableFromInline let cells: Cells

    @inlinable static var empty: UInt { 0 }
    @inlinable static var removed: UInt { 1 }

    @inlinable
    init(cells: Cells) { self.cells = cells }

    /// With at least three slots for each of `count` nodes.
    init(for count: Int) {
        var size = 16
        while size < count * 3 { size *= 2 }
        cells = .allocate(capacity: size + 1)
        cells.initialize(to: Atomic(UInt(size - 1)))
        for slot in 1...size { (cells + slot).initialize(to: Atomic(Self.empty)) }
    }

    @inlinable var mask: Int { Int(truncatingIfNeeded: cells.pointee.load(ordering: .relaxed)) }

    @inlinable
    func find(_ hash: Int, where matches: (CacheNode.Pointer) -> Bool) -> CacheNode.Pointer? {
        let mask = mask
        var slot = hash & mask
        while true {
            let cell = cells[slot &+ 1].load(ordering: .sequentiallyConsistent)
            guard let node = CacheNode.Pointer(bitPattern: cell) else { return nil }
            if cell != Self.removed, node.pointee.hash == hash, matches(node) { return node }
            slot = (slot &+ 1) & mask
        }
    }

    func node(in slot: Int) -> CacheNode.Pointer? {
        let cell = cells[slot & mask + 1].load(ordering: .relaxed)
        return cell == Self.removed ? nil : CacheNode.Pointer(bitPattern: cell)
    }

    /// - Returns: whether it took a slot that had never been used.
    @discardableResult
    func insert(_ node: CacheNode.Pointer) -> Bool {
        let cell = cell(from: node.pointee.hash) { $0 <= Self.removed }
        let wasEmpty = cell.pointee.load(ordering: .relaxed) == Self.empty
        cell.pointee.store(UInt(bitPattern: node), ordering: .releasing)
        return wasEmpty
    }

    func replace(_ old: CacheNode.Pointer, with new: CacheNode.Pointer?) {
        cell(from: old.pointee.hash) { $0 == UInt(bitPattern: old) }.pointee
            .store(new.map { UInt(bitPattern: $0) } ?? Self.removed, ordering: .sequentiallyConsistent)
    }

    private func cell(from hash: Int, where matches: (UInt) -> Bool) -> Cells {
        var slot = hash & mask
        while !matches(cells[slot + 1].load(ordering: .relaxed)) { slot = (slot + 1) & mask }
        return cells + slot + 1
    }
}
