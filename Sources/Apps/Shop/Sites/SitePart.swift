import ApusRPC
import ApusSites
import ServiceLifecycle

/// What an instance of a service runs and serves in addition when the shop is a site.
struct SitePart: Sendable {
    let replica: SiteReplica
    var services: [any Service] = []
    var rpc: [RPCService] = []
    /// Returns whether a `GET` of a path may be served before the replica is ready.
    var allowsStaleRead: @Sendable (_ path: String) async -> Bool = { _ in false }
}
