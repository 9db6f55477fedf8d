import ApusApp
import ApusConsistency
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

extension LocalSite: Topology {
    func replicateAccounts(in app: ComponentContext) -> AccountPublisher {
        let users = SiteUsers(app, at: self)
        app.serve(users.part(of: app))
        return { try await users.publish($0) }
    }

    func replicateCarts(in app: ComponentContext) -> CartReplica {
        let carts = CartReplica(
            database: app.database, partition: app.partition, storeDatabase: app.firstPartitionDatabase,
            peers: network.peers(), lag: { activity.lag(ofCopyAged: $0) }, settings: ShopPart.cart.siteStoreSettings,
            clock: app.clock, logger: app.logger)
        app.serve(SiteCarts.part(carts, at: self, logger: app.logger))
        return carts
    }

    func sessions(in app: ComponentContext) -> any SharedSessions { SiteSessions(app, at: self) }
    func orders(in app: ComponentContext, manager: OrderManager) -> any SharedOrders {
        SiteOrders(app, at: self, manager: manager)
    }
    func stockTable(isLender: Bool) -> StockTable { StockLedger.table(at: name, isLender: isLender) }

    func stock(in app: ComponentContext, recall: StockRecall?) -> any SharedSupply {
        StockShares(app, at: self, recall: recall)
    }

    func whileActive(_ work: @escaping PeriodicStep) -> PeriodicStep {
        let gate: SiteActivity.Gate = activity.makeGate()
        return { try await gate.run(work) }
    }
}

extension ComponentContext {
    func serve(_ part: SitePart) {
        run(part.services + [part.replica.replication(), part.replica])
        for service in part.rpc + part.replica.rpc { serve(service) }
        internalMiddleware(SiteMiddleware(part: part))
    }
}
