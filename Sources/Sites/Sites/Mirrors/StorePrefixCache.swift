import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience

/// Caches the coordination store's entries whose keys start with `prefix`. The cache polls for changes instead of using
/// an etcd watch, because a watch would not notice when the store is restored from a backup.
struct StorePrefixCache: Sendable {
    static let timeout = Duration.seconds(5)
    /// The maximum number of keys in one transaction. etcd allows 128 operations, and we need two per key plus one, so
    /// this must stay below 64.
    static let batchKeys = 48
    /// The maximum total size of the values in one transaction. A single larger value gets a transaction of its own.
    static let batchBytes = 512 * 1024

    let prefix: Bytes
    /// The cached entries, keyed without the prefix.
    private(set) var entries: [Bytes: KeyValue] = [:]
    /// The key count and highest revision at the last reload. If both are still the same, nothing has changed.
    private var mark: (count: Int, revision: Revision?)?

    init(_ prefix: Bytes) { self.prefix = prefix }

    /// Reloads the keys if any has changed. Returns true if there was a reload.
    @discardableResult mutating func refresh(from store: any CoordinationStore) async throws -> Bool {
        let request = RangeRequest(.prefix(prefix), limit: 1, sortOrder: .descend, sortTarget: .mod, keysOnly: true)
        let newest = try await Deadline.within(Self.timeout) { try await store.range(request) }
        if let mark, mark == (newest.count, newest.kvs.first?.modRevision) { return false }
        let kvs = try await Deadline.within(Self.timeout) { [prefix] in try await store.list(prefix: prefix) }.kvs
        entries = Dictionary(uniqueKeysWithValues: kvs.map { (Bytes($0.key.array.dropFirst(prefix.count)), $0) })
        mark = (kvs.count, kvs.map(\.modRevision).max())
        return true
    }

    func unchanged(_ entry: Bytes) -> Compare {
        .unchanged(prefix + entry, since: entries[entry]?.modRevision ?? .zero)
    }

    func write(_ entry: Bytes, _ value: Bytes?) -> Operation {
        guard let value else { return .delete(DeleteRangeRequest(.key(prefix + entry))) }
        return .put(PutRequest(key: prefix + entry, value: value))
    }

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
