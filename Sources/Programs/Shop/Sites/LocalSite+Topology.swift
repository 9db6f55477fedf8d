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
            in: app, peers: network.peers(), lag: { activity.lag(ofCopyAged: $0) },
            settings: ShopPart.cart.siteStoreSettings)
        SiteCarts.serve(carts, at: self, in: app)
        return carts
    }

    func sessions(in app: ComponentContext) -> any SharedSessions { SiteSessions(app, at: self) }

    func orders(in app: ComponentContext, service: OrderService) -> any SharedOrders {
        let orders = SiteOrders(app, at: self, service: service)
        orders.serve(in: app)
        return orders
    }

    func stock(in app: ComponentContext, recall: StockRecall) -> any SharedSupply {
        let shares = StockShares(app, at: self, recall: recall)
        shares.serve(in: app)
        return shares
    }

    var stockTable: StockTable { StockLedger.table(at: name) }
}

extension LocalSite {
    typealias PeriodicStep = @Sendable () async throws -> Void

    /// Returns periodic work that pauses while all sites are idle.
    func whileActive(_ work: @escaping PeriodicStep) -> PeriodicStep {
        let gate: SiteActivity.Gate = activity.makeGate()
        return { try await gate.run(work) }
    }

    /// Returns a loop of the replication. Unlike a job, it stores nothing, and costs an idle site nothing.
    func loop(_ name: String, every interval: Duration, in app: ComponentContext, _ work: @escaping PeriodicStep)
        -> any Service
    {
        PeriodicWork(name: name, pause: { interval }, logger: app.logger, work: whileActive(work))
    }
}

extension ComponentContext {
    /// Runs a component's replica beside `services`, and serves its methods.
    func serve(_ replica: SiteReplica, running services: [any Service] = []) {
        run(services + [replica.replication(), replica])
        inEachPartition {
            for service in replica.rpc { serve(service) }
        }
    }
}

extension Peer {
    /// Returns nil if the instance lacks the method, as one does that has not been restarted as a part of its site yet.
    func callIfPresent<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output? {
        do {
            return try await call(method, input)
        } catch let problem as Problem where [404, 501].contains(problem.status) {
            return nil
        }
    }
}
