import ApusApp
import ApusConsistency
import ApusCoordination
import ApusSites

extension SiteEndpoint {
    /// Returns the site endpoint beside a gateway, which forwards the calls of other sites to this site's services.
    ///
    /// - Parameter index: an index into the site's links.
    static func ofShop(_ site: LocalSite, index: Int, in app: AppContext) -> SiteEndpoint {
        let peers: [String: Peer] = Shop.components.reduce(into: [:]) { $0[$1.name] = app.peer($1) }
        let (order, payments) = (app.peer(Orders.self), app.peer(Payments.self))
        @Sendable func peer(_ part: ShopPart) -> Peer { peers[part.rawValue] ?? order }
        func passing<Input, Output>(_ method: RPCMethod<Input, Output>, to part: ShopPart) -> SiteMethod {
            SiteMethod(method) { try await peer(part).call(method, $0) }
        }
        let orders: [SiteMethod] = ([SiteOrders.placeMethod] + SiteOrders.placeAliases).map { method in
            SiteMethod(method) { request in
                guard order.instances.contains(where: { $0.partition != nil }) else {
                    return try await order.call(SiteOrders.placeMethod, request)
                }
                return try await order.call(SiteOrders.placeMethod, request, at: .key(request.user))
            }
        }
        let methods =
            ShopPart.siteStores.map { passing(SiteRecords.changesMethod(of: $0.name), to: $0.part) }
            + orders + [
                passing(StockShares.askMethod, to: .inventory), passing(SiteCatalog.changesMethod, to: .inventory),
            ]
        let namespaces = Dashboard.settings.map(\.component) + [LivePolicies.namespace]
        return SiteEndpoint(
            site.network, index: index, store: app.store, exposing: methods,
            mirroring: SiteMirror(settings: namespaces),
            logger: app.logger
        ) {
            var states: [SiteReplica.State] = []
            for (part, _) in ShopPart.siteStores {
                let count = peer(part).instances.count { $0.partition?.number ?? 1 == 1 }
                if count > 0, let state = await Self.replicaState(of: part, among: count, peer(part)) {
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
