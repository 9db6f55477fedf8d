/// The file sizes and queue limits of a `DiskLog`.
public struct RaftLogOptions: Hashable, Sendable {
    /// The size of a segment file in bytes, at least 8 KiB. A record that exceeds this size gets a larger file.
    public var segmentBytes = 16 << 20
    /// The maximum bytes of queued writes, excluding those being written. An empty queue accepts a write of any size.
    public var maximumWaitingBytes = 128 << 20
    /// The maximum number of queued writes.
    public var maximumWaitingWrites = 65_536
    /// The maximum bytes of writes that share one sync, capped at a quarter of a segment. A write is never split.
    public var maximumBatchBytes = 4 << 20
    /// How many obsolete segment files are kept for reuse. At least 1, so that the log can continue on a full disk.
    public var maximumSpareSegments = 2
    /// The bytes of disk space reserved so that a snapshot can be written on a full disk. Without a snapshot, the log
    /// cannot be compacted to free space.
    public var snapshotReserveBytes = 64 << 20
    /// The interval between retries on a full disk, in milliseconds.
    public var fullDiskRetryMilliseconds = 100

    public init() {}
}
