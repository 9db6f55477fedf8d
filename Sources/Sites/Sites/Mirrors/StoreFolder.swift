import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience

/// The keys with a prefix, read again only when they have changed. Unlike a watch, it cannot miss that the store was restored.
struct StoreFolder: Sendable {
    /// How long the store may take for one request.
    static let timeout = Duration.seconds(5)
    /// The most keys that one transaction writes; with their records they stay below etcd's 128 operations.
    static let batchKeys = 48
    /// A transaction has no more bytes of values, unless it has one key.
    static let batchBytes = 512 * 1024

    let prefix: Bytes
    /// By the rest of the key.
    private(set) var entries: [Bytes: KeyValue] = [:]
    /// Any write raises the revision, and any deletion alone lowers the count.
    private var mark: (count: Int, revision: Revision?)?

    init(_ prefix: Bytes) { self.prefix = prefix }

    /// - Returns: whether it was read.
    @discardableResult mutating func refresh(from store: any CoordinationStore) async throws -> Bool {
        let request = RangeRequest(.prefix(prefix), limit: 1, sortOrder: .descend, sortTarget: .mod, keysOnly: true)
        let newest = try await Deadline.within(Self.timeout) { try await store.range(request) }
        if let mark, mark == (newest.count, newest.kvs.first?.modRevision) { return false }
        let kvs = try await Deadline.within(Self.timeout) { [prefix] in try await store.list(prefix: prefix) }.kvs
        entries = Dictionary(uniqueKeysWithValues: kvs.map { (Bytes($0.key.array.dropFirst(prefix.count)), $0) })
        mark = (kvs.count, kvs.map(\.modRevision).max())
        return true
    }

    /// Holds if the key is still as it was read.
    func unchanged(_ entry: Bytes) -> Compare {
        .unchanged(prefix + entry, since: entries[entry]?.modRevision ?? .zero)
    }

    /// Nil deletes.
    func write(_ entry: Bytes, _ value: Bytes?) -> Operation {
        guard let value else { return .delete(DeleteRangeRequest(.key(prefix + entry))) }
        return .put(PutRequest(key: prefix + entry, value: value))
    }

    /// How many of the first values of these sizes fit into one transaction.
    static func batch(of sizes: some Sequence<Int>) -> Int {
        var (count, bytes) = (0, 0)
        for size in sizes.prefix(batchKeys) {
            bytes += size
            if count > 0, bytes > batchBytes { break }
            count += 1
        }
        return count
    }
}
