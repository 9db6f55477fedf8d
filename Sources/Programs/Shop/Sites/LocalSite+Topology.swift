import ApusApp
import ApusConsistency
import ApusPlacement
import ApusSites
import ApusStock
import ServiceLifecycle

extension LocalSite: Topology {
    func replicateAccounts(in app: ComponentContext) -> AccountPublisher {
        let users = SiteUsers(app, at: self)
        users.serve(in: app)
        return { try await users.publish($0) }
    }

    func replicateCarts(in app: ComponentContext) -> CartReplica {
        let carts = CartReplica(
            database: app.database, partition: app.partition, storeDatabase: app.firstPartitionDatabase,
            peers: network.peers(), lag: { activity.lag(ofCopyAged: $0) }, settings: ShopPart.cart.siteStoreSettings,
            clock: app.clock, logger: app.logger)
        SiteCarts.serve(carts, at: self, in: app)
        return carts
    }

    func sessions(in app: ComponentContext) -> any SharedSessions { SiteSessions(app, at: self) }
    func orders(in app: ComponentContext, service: OrderService) -> any SharedOrders {
        SiteOrders(app, at: self, service: service)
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
    /// Runs a component's replica beside `services`, and admits requests only as far as the replica is ready.
    func serve(
        _ replica: SiteReplica, running services: [any Service] = [],
        allowsStaleRead: @escaping @Sendable (_ path: String) async -> Bool = { _ in false }
    ) {
        run(services + [replica.replication(), replica])
        for service in replica.rpc { serve(service) }
        internalMiddleware(SiteMiddleware(replica: replica, allowsStaleRead: allowsStaleRead))
    }
}
