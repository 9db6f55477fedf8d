import ApusApp
import ApusConsistency
import ApusCoordination
import ApusSites

extension SiteEndpoint {
    /// Returns the site endpoint, which forwards the calls of other sites to this site's services.
    ///
    /// - Parameter index: an index into the site's links.
    static func ofShop(_ site: LocalSite, index: Int, in app: AppContext) -> SiteEndpoint {
        let orders: Peer = app.peer(Orders.self)
        let payments: Peer = app.peer(Payments.self)
        // A call without a key goes to partition 1, which has the replicated data.
        func passing<Input, Output>(_ method: RPCMethod<Input, Output>, to part: ShopPart) -> SiteMethod {
            SiteMethod(method) { [peer = app.peer(part.component)] in try await peer.call(method, $0) }
        }
        let place = SiteMethod(SiteOrders.placeMethod) {
            try await orders.call(SiteOrders.placeMethod, $0, at: .key($0.user))
        }
        let methods: [SiteMethod] =
            ShopPart.siteStores.map { passing(SiteRecords.changesMethod(of: $0.name), to: $0.part) }
            + [
                place, passing(StockShares.askMethod, to: .inventory),
                passing(SiteCatalog.changesMethod, to: .inventory),
            ]
        let namespaces = Dashboard.settings.map(\.component) + [LivePolicies.namespace]
        return SiteEndpoint(
            site.network, index: index, store: app.store, exposing: methods,
            mirroring: SiteMirror(settings: namespaces),
            logger: app.logger
        ) {
            var states: [SiteReplica.State] = []
            for (part, _) in ShopPart.siteStores {
                let peer: Peer = app.peer(part.component)
                let count: Int = peer.instances.count { $0.partition?.number ?? 1 == 1 }
                if count > 0, let state = await Self.replicaState(of: part, among: count, peer) {
                    states.append(state)
                }
            }
            let takesPayments = !payments.instances.isEmpty
            return SiteReport(
                isReady: takesPayments && states.count(where: \.isReady) == ShopPart.siteStores.count,
                load: states.map(\.load).max() ?? 0, copies: states.map(\.progress))
        }
    }

    /// Prefers the state of a ready instance, because one restarting instance must not take its site out of DNS.
    private static func replicaState(of part: ShopPart, among count: Int, _ peer: Peer) async -> SiteReplica
        .State?
    {
        try? await Deadline.within(SiteReplica.timeout) {
            var state = try await peer.call(part.replicaID.state)
            for _ in 0..<callsForEachOtherInstance * (count - 1) where !state.isReady {
                state = try await peer.call(part.replicaID.state)
            }
            return state
        }
    }

    private static let callsForEachOtherInstance = 8
}
