import ApusFleet
public import ApusResilience
package import ApusStorage

/// What a full queue does with one more report.
public enum QueueOverflow: String, Sendable, CaseIterable {
    /// It throws `EdgeError` `.queueFull`; nothing that was acknowledged is lost.
    case refuse
    /// The oldest reports make room, and are counted as dropped.
    case dropOldest = "drop-oldest"
}

/// How a device or a node gets along with the tier above it, and without it.
public struct UplinkSettings: Sendable {
    /// The smallest queue: it holds any one upload of a device.
    public static let minQueueBytes = 32 * 1024

    /// Of the reports that wait; `minQueueBytes` to 128 MiB. They are kept in memory too.
    public var maxQueueBytes = 4 * 1024 * 1024
    public var overflow = QueueOverflow.refuse
    /// Of the values that were read; 0 keeps none.
    public var maxCacheBytes = 1024 * 1024
    /// How long a read or a judgement waits for the tiers above.
    public var timeout = Duration.seconds(3)
    /// False leaves judgements to the tier above.
    public var holdsModel = true
    /// Between attempts to connect or to upload; the number of attempts is ignored.
    public var backOff = RetryPolicy(baseDelay: .seconds(4), maxDelay: .seconds(60), jitter: .full)
    /// Only differences between its moments are used.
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
