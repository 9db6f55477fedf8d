public import ApusResilience
package import ApusStorage

/// The behavior of a full queue when another report is added.
public enum QueueOverflow: String, Sendable, CaseIterable {
    /// The queue throws `EdgeError` `.queueFull`; nothing that was acknowledged is lost.
    case refuse
    /// The oldest reports are dropped to make room, and counted.
    case dropOldest = "drop-oldest"
}

/// The settings for a device's or node's connection to the tier above, and for working offline.
public struct UplinkSettings: Sendable {
    /// The minimum queue size, which holds any single upload of a device.
    package static let minQueueBytes = 32 * 1024

    /// The maximum size of the queued reports: `minQueueBytes` to 128 MiB. They are also kept in memory.
    public var maxQueueBytes = 4 * 1024 * 1024
    public var overflow = QueueOverflow.refuse
    /// The maximum size of the cached values; 0 disables the cache.
    public var maxCacheBytes = 1024 * 1024
    /// How long a read or a prediction waits for the tiers above.
    public var timeout = Duration.seconds(3)
    /// Whether the model runs here. If false, the tier above makes the predictions.
    public var holdsModel = true
    /// The backoff between attempts to connect or to upload. Its maximum number of attempts is ignored.
    public var backOff = RetryPolicy(baseDelay: .seconds(4), maxDelay: .seconds(60), jitter: .full)
    /// The clock, which is used only to measure intervals.
    public var time = TimeSource.continuous
    package var disk = Disk.posix
    package var shaper: LinkShaper?

    public init() {}

    func check() throws(EdgeError) {
        guard (Self.minQueueBytes...128 << 20).contains(maxQueueBytes) else {
            throw EdgeError(
                .invalid, "the queue size must be \(Self.minQueueBytes) to \(128 << 20) bytes, not \(maxQueueBytes)")
        }
        guard maxCacheBytes >= 0 else {
            throw EdgeError(.invalid, "the cache size must not be negative, but is \(maxCacheBytes)")
        }
        guard timeout > .zero, timeout <= .seconds(3_600), backOff.baseDelay > .zero else {
            throw EdgeError(.invalid, "the timeout must be positive and at most 1 h, and the backoff must be positive")
        }
    }
}
