package import ApusCoordination
package import ApusSiteHealth

/// The status of one site endpoint, for an operator.
package struct SiteEndpointStatus: Sendable, Codable {
    /// The last report that an endpoint has received from another site.
    package struct LastReport: Sendable, Codable {
        package var site: String
        /// The age of the report.
        package var ageMilliseconds: Int64
        package var report: SiteReport
    }

    package var drill: SiteDrill?
    /// How long ago an operator started the current failover drill at this site; nil if there is no drill.
    package var drillMilliseconds: Int64?
    package var view: SiteView
    /// The health report of the endpoint's own site. It includes the replication progress of settings and registry.
    package var report: SiteReport
    package var lastReports: [LastReport]
    /// The error of the latest health probe, for each site whose probes are currently failing.
    package var failures: [String: String]
}

/// The copy of one site's service registry that a `SiteEndpoint` holds.
package struct SiteInstances: Sendable, Codable {
    package var site: String
    /// The age of the copy; 0 for the local site's own registry. The age is nil if the `SiteEndpoint` has not reached
    /// `site` since starting. In that case, `instances` may be a copy that was stored earlier.
    package var ageMilliseconds: Int64?
    package var instances: [ServiceInstance]
}
