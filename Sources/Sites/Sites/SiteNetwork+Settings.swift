public import ApusSiteHealth

/// The timeouts and limits of a `SiteNetwork` and its endpoints.
public struct SiteSettings: Sendable {
    /// The timing of probes and failure detection.
    public var timing = SiteTiming()
    /// The timeout of a call without a deadline.
    public var callTimeout = Duration.seconds(30)
    /// The interval at which a site checks its own health, and fetches health reports and settings from the others.
    /// While all sites are responsive and no data changes, fetching slows to once a minute.
    public var interval = Duration.milliseconds(500)
    /// The maximum number of replicated settings or service instances in one response to another site; at least 1.
    public var pageEntries = 256
    /// A response to another site gets no further entries once it has reached this size, in bytes.
    public var pageBytes = 128 * 1024
    /// The host to listen on instead of the one in `Site.links`, such as `0.0.0.0` behind NAT or in a container.
    public var listenHost: String?
    /// An offset for this machine's wall clock, to simulate clock skew.
    public var clockError = Duration.zero

    public init() {}
}
