/// The pace of probes and of the verdicts on them. All must be positive, and the same at every site.
public struct SiteTiming: Sendable, Equatable {
    /// Between two probes of a door.
    public var interval = Duration.milliseconds(250)
    /// A site that nobody has heard for so long is down. Slow links add twice their round trip, and at most a quarter of this.
    public var silence = Duration.seconds(4)
    /// How long a site that was down must hold steady. Each further fall doubles it.
    public var hold = Duration.seconds(2)
    /// The longest hold.
    public var maxHold = Duration.seconds(16)
    /// Earlier falls of a site that has stayed for so long no longer count.
    public var forgiveness = Duration.seconds(60)

    public init() {}

    /// How long an answer may take before its connection is suspected of being dead.
    public func patience(latency: Duration?) -> Duration { max(interval * 3, (latency ?? .zero) * 3) }
}
