public import ApusCoordination
public import ApusSiteHealth

/// All that one door knows, for an operator.
public struct DoorStatus: Sendable, Codable {
    /// The last that a door has heard of another site.
    public struct LastReport: Sendable, Codable {
        public var site: String
        /// Nothing is known of what the site has done since.
        public var ageMilliseconds: Int64
        public var report: SiteReport
    }

    public var drill: SiteDrill?
    /// How long the drill has lasted.
    public var drillMilliseconds: Int64?
    public var view: SiteView
    /// Of its own site, with the settings and the registry among the copies.
    public var report: SiteReport
    public var lastReports: [LastReport]
    /// By site: why probes of one of its doors fail.
    public var failures: [String: String]
    /// Nil from a release before TLS.
    var legacyHandshake: LegacyHandshakeStatus?
}

/// The registry of one site, as a door has it.
public struct SiteInstances: Sendable, Codable {
    public var site: String
    /// Of the copy: 0 for the door's own site; nil if the door has not reached the site since it started.
    public var ageMilliseconds: Int64?
    public var instances: [ServiceInstance]
}
