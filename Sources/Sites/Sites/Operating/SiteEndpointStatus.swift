public import ApusCoordination
public import ApusSiteHealth

/// The status of one site endpoint, for an operator.
public struct SiteEndpointStatus: Sendable, Codable {
    /// The last report that an endpoint has received from another site.
    public struct LastReport: Sendable, Codable {
        public var site: String
        /// The age of the report.
        public var ageMilliseconds: Int64
        public var report: SiteReport
    }

    public var drill: SiteDrill?
    /// How long ago an operator started the current failover drill at this site; nil if there is no drill.
    public var drillMilliseconds: Int64?
    public var view: SiteView
    /// The health report of the endpoint's own site. It includes the replication progress of settings and registry.
    public var report: SiteReport
    public var lastReports: [LastReport]
    /// The error of the latest health probe, for each site whose probes are currently failing.
    public var failures: [String: String]
}

/// The copy of one site's service registry that a `SiteEndpoint` holds.
public struct SiteInstances: Sendable, Codable {
    public var site: String
    /// The age of the copy; 0 for the local site's own registry. The age is nil if the `SiteEndpoint` has not reached
    /// `site` since starting. In that case, `instances` may be a copy that was stored earlier.
    public var ageMilliseconds: Int64?
    public var instances: [ServiceInstance]
}
