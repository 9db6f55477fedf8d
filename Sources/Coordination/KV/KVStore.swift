import ApusPrimitives

/// A multi-version key-value store with the semantics of etcd v3, as a value.
///
/// It has no I/O, clock or randomness: the owner logs the commands, passes in the time, and controls access. A copy is
/// an O(1) snapshot that shares structure with the original; each can be used on any thread independently of the other.
public struct KVStore: Sendable {
    /// The longest time to live a lease can be granted: about 285 years.
    package static let maximumLeaseTTLSeconds: Int64 = 9_000_000_000
    /// The maximum number of operations in a transaction. Nested ones share it with enclosing ones.
    public static let maximumOperationsPerTransaction = 128

    /// The minimum time to live, to which shorter leases are raised. In etcd, it follows from the election timeout.
    public let minimumLeaseTTLSeconds: Int64

    var current: Int64 = 1
    /// The compacted revision. It is negative until the first compaction, because etcd allows compacting at 0 once.
    var compacted: Int64 = -1

    /// The latest version of every key that exists.
    var live = PersistentMap<Bytes, Record>()
    /// Every other version that can still be read, and the deletions.
    var past = PastVersions()
    /// The key of every change since the last compaction, in order.
    var log = PersistentMap<Point, Bytes>()
    /// The tail of the log, unpacked, so that watchers that are slightly behind catch up cheaply.
    var recent = PersistentMap<Point, Record>()
    static let maximumRecentChanges = 10_000

    var leaseTable = PersistentMap<LeaseID, Lease>()
    /// `storedBytes` without the leases.
    var recordBytes: Int64 = 0

    var attachments = PersistentMap<Attachment, Void>()
    var expiries = PersistentMap<Expiry, Void>()

    /// An empty store at revision 1.
    public init(minimumLeaseTTLSeconds: Int64 = 2) {
        self.minimumLeaseTTLSeconds = max(1, minimumLeaseTTLSeconds)
    }

    /// The revision of the last change.
    public var revision: Revision { Revision(current) }

    /// The first revision that can be read; `.zero` before the first compaction.
    package var compactedRevision: Revision { Revision(max(0, compacted)) }
    /// Whether there has been a compaction, even one at revision 0, which discards nothing.
    package var hasBeenCompacted: Bool { compacted >= 0 }

    /// The size that counts against a quota: every retained version of every key, unpacked, and the leases.
    package var storedBytes: Int64 { recordBytes + Int64(leaseTable.count) * Record.overheadBytes }

    /// The number of existing keys.
    public var count: Int { live.count }
}
