public import ApusSiteHealth

/// The pace and the bounds of a `SiteNetwork` and its doors.
public struct SiteSettings: Sendable {
    /// Probes and verdicts.
    public var timing = SiteTiming()
    /// For a call without a deadline.
    public var callTimeout = Duration.seconds(30)
    /// The interval of an endpoint's health check and, unless the sites are idle, of fetching the others' reports and changes.
    public var interval = Duration.milliseconds(500)
    /// The most settings or instances in one answer to another site; at least 1.
    public var pageEntries = 256
    /// An answer ends with the entry that passes this many bytes.
    public var pageBytes = 128 * 1024
    /// Where doors listen if not at the host of their link: `0.0.0.0` behind NAT or in a container.
    public var listenHost: String?
    /// Added to this machine's time of day, to rehearse a wrong clock.
    public var clockError = Duration.zero

    public init() {}
}
