import ApusRPC
import ApusSites
import ServiceLifecycle

/// What an instance of a service runs and serves in addition when the shop is a site.
struct SitePart: Sendable {
    let replica: SiteReplica
    var services: [any Service] = []
    var rpc: [RPCService] = []
}
