/// The bounds of an `EmbeddedStore`.
public struct EmbeddedStoreLimits: Hashable, Sendable {
    /// The number of past revisions that can be read and watched. To bound memory, `run` compacts older ones once the
    /// history exceeds this by a quarter.
    public var historyRevisions: Int64 = 10_000
    /// The maximum size of the keys and values of one request, in bytes. The default is etcd's 1.5 MiB.
    public var maximumRequestBytes = 1_572_864
    /// The maximum number of writes that wait for the disk; further ones fail with `.overloaded`.
    public var maximumWaitingWrites = 10_000
    /// A snapshot replaces the log once that has grown by this many bytes, or by the last snapshot's size if larger.
    public var snapshotAfterLogBytes = 16 * 1024 * 1024
    /// How often `run` checks for expired leases.
    public var expiryInterval = Duration.milliseconds(250)

    /// The maximum number of events buffered for one watcher; beyond that, it is served from history.
    var watchBacklog = 1_000
    /// The maximum size of the keys and values of all waiting writes.
    var maximumWaitingBytes = 64 * 1024 * 1024
    var expiredLeasesPerRound = 1_000
    var revisionsPerCompaction: Int64 = 1_000

    public init() {}
}
