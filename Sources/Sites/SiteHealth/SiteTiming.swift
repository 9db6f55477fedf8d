/// The timing of probes and failure detection. All values must be positive, and the same at every site.
public struct SiteTiming: Sendable, Equatable {
    /// The interval between probes of an endpoint.
    public var interval = Duration.milliseconds(250)
    /// The time without a heartbeat after which a site is down. Slow links extend it by twice their round-trip time,
    /// but by at most a quarter.
    public var silence = Duration.seconds(4)
    /// How long a site that was down must be stable before it returns. Each further failure doubles it.
    public var hold = Duration.seconds(2)
    /// The maximum to which `hold` can double.
    public var maxHold = Duration.seconds(16)
    /// A site that stays up for this long has its hold time reset.
    public var forgiveness = Duration.seconds(60)

    public init() {}

    /// How long a response may take before its connection is suspected of being dead.
    public func responseTimeout(latency: Duration?) -> Duration { max(interval * 3, (latency ?? .zero) * 3) }
}
