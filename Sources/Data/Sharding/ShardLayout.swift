import ApusPlacement
import ApusPrimitives
public import ApusSQL

/// The sharded tables, and the mapping of their keys to slots. Slots move between shards; the layout never changes.
public struct ShardLayout: Sendable, Codable, Equatable {
    /// A sharded table. It needs the column `slot BIGINT`, and an index that begins with `slot` and `key`.
    public struct Table: Sendable, Codable, Equatable {
        public let name: String
        /// The column of the shard key.
        public let key: String

        public init(_ name: String, key: String) { (self.name, self.key) = (name, key) }
    }

    public enum Scheme: Sendable, Codable, Equatable {
        /// By the hash of the key. The slots are spread over the shards by a hash ring.
        case hash(slots: Int)
        /// Slot 0 has the keys below the first bound, and each bound begins the next slot. The bounds ascend.
        case range(bounds: [ShardKey])
        /// Each listed key has a slot of its own, from 0, and can be placed by itself. The others are hashed.
        case directory(keys: [ShardKey], otherSlots: Int)
    }

    package static let maxSlots = 4_096

    /// Each table must follow those that it refers to. Without tables, slots cannot move.
    public let tables: [Table]
    public let keys: ShardKey.Kind
    public let scheme: Scheme

    public init(tables: [Table], keys: ShardKey.Kind, scheme: Scheme = .hash(slots: 256)) {
        (self.tables, self.keys, self.scheme) = (tables, keys, scheme)
    }

    public var slotCount: Int {
        switch scheme {
        case .hash(let slots): slots
        case .range(let bounds): bounds.count + 1
        case .directory(let keys, let others): keys.count + min(others, Self.maxSlots)
        }
    }

    /// The value of the column `slot` in the rows of `key`.
    ///
    /// - Throws: `SQLError.Code.invalidValue` for a key of another kind.
    public func slot(of key: some SQLBindable) throws -> Int { slot(of: try self.key(key)) }

    func key(_ given: some SQLBindable) throws -> ShardKey {
        guard let key = ShardKey.decode(try given.sqlValue()), key.kind == keys else {
            throw SQLError(.invalidValue, "a shard key must be of the type \(keys)")
        }
        return key
    }

    func slot(of key: ShardKey) -> Int {
        func hashed(into count: Int) -> Int { Int(XXHash64.hash(key.bytes) % UInt64(max(count, 1))) }
        switch scheme {
        case .hash(let slots): return hashed(into: slots)
        case .directory(let keys, let others):
            let index = Self.count(of: keys, upTo: key) - 1
            return index >= 0 && keys[index] == key ? index : keys.count + hashed(into: others)
        case .range(let bounds): return Self.count(of: bounds, upTo: key)
        }
    }

    private static func count(of sorted: [ShardKey], upTo key: ShardKey) -> Int {
        var (low, high) = (0, sorted.count)
        while low < high {
            let middle = (low + high) / 2
            if key < sorted[middle] { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Returns the shard of each slot. Ranges are divided into equal runs, and other slots are placed on a hash ring
    /// (Mirrokni, Thorup, Zadimoghaddam: *Consistent hashing with bounded loads*).
    func placement(on shards: [String]) -> [String] {
        if case .range = scheme { return (0..<slotCount).map { shards[$0 * shards.count / slotCount] } }
        var ring = HashRing<String>()
        for shard in shards { ring.add(shard) }
        var loads: [String: Int] = [:]
        let most = (slotCount + shards.count - 1) / shards.count
        return (0..<slotCount).map { slot in
            let shard = ring.nodes(for: Bytes("\(slot)"), count: shards.count).first { loads[$0, default: 0] < most }
            loads[shard ?? shards[0], default: 0] += 1
            return shard ?? shards[0]
        }
    }

    func validate() throws {
        var listed: [ShardKey] = []
        switch scheme {
        case .hash: break
        case .range(let bounds): listed = bounds
        case .directory(let keys, let others):
            guard others >= 1 else { throw SQLError(.misuse, "a directory needs at least 1 slot for other keys") }
            listed = keys
        }
        guard (1...Self.maxSlots).contains(slotCount) else {
            throw SQLError(.misuse, "a layout has 1 to \(Self.maxSlots) slots, not \(slotCount)")
        }
        for key in listed { _ = try self.key(key) }
        if let (_, key) = zip(listed, listed.dropFirst()).first(where: { $0 >= $1 }) {
            throw SQLError(.misuse, "the keys of a layout must ascend, and '\(key)' does not")
        }
        guard Set(tables.map { $0.name.lowercased() }).count == tables.count else {
            throw SQLError(.misuse, "a table is named twice")
        }
    }
}
