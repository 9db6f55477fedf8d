import ApusRPC
import ApusSiteHealth

/// The built-in RPC methods of a `SiteEndpoint`, the server through which other sites and operators reach a site.
enum EndpointMethods {
    struct Nothing: Codable {}

    struct Probe: Codable {
        var from: String?
        /// Whether the calling process changed data recently.
        var hasChange: Bool
    }

    struct Pulse: Codable {
        var records: [SiteEndpointRecord]
        var drill: SiteDrill?
        /// The endpoint's wall-clock time, in microseconds since 1970.
        var microseconds: Int64
        /// Whether a process at any site recently changed replicated data. If true, the receiver wakes its idle
        /// background loops.
        var hasChange: Bool
    }

    struct Order: Codable {
        /// The failover drill to start, or nil to end the current drill.
        var drill: SiteDrill?
    }

    static let probe = RPCMethod<Probe, Pulse>("apus.site.Probe", .safe)
    static let report = RPCMethod<Nothing, SiteReport>("apus.site.Report", .safe)
    static let status = RPCMethod<Nothing, SiteEndpointStatus>("apus.site.Status", .safe)
    static let drill = RPCMethod<Order, Nothing>("apus.site.Drill", .idempotent)
    static let services = RPCMethod<Nothing, [SiteInstances]>("apus.site.Services", .safe)
    /// `settings` and `registry` take an encoded `ChangeFeed.Cursor`, and return an encoded `ChangeFeed.Page`.
    static let settings = RPCMethod<[UInt8], [UInt8]>("apus.site.Settings", .safe)
    static let registry = RPCMethod<[UInt8], [UInt8]>("apus.site.Registry", .safe)
}
