import ApusApp
import ApusSites
import ServiceLifecycle

/// The additional services and methods of an instance when the shop is a site.
struct SitePart: Sendable {
    let replica: SiteReplica
    var services: [any Service] = []
    var rpc: [RPCService] = []
    /// Returns whether a `GET` of a path may be served before the replica is ready.
    var allowsStaleRead: @Sendable (_ path: String) async -> Bool = { _ in false }
}

extension LocalSite {
    static let dependency: Dependency<LocalSite?> = Dependency("site") { _ in nil }
}

extension ComponentContext {
    /// Nil for a shop on its own.
    var site: LocalSite? { try? dependency(LocalSite.dependency) }

    func serve(_ part: SitePart?) {
        guard let part else { return }
        run(part.services + [part.replica.replication(), part.replica])
        for service in part.rpc + part.replica.rpc { serve(service) }
        internalMiddleware(SiteMiddleware(part: part))
    }
}
