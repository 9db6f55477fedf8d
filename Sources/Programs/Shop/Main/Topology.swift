import ApusApp
import ApusSecurity
import ApusStock

typealias AccountPublisher = @Sendable (_ userID: String) async throws -> Void

/// Connects the components to the other deployments of the same shop. Each `build` asks it for what it shares with them,
/// and it then declares the methods and services of the replication.
protocol Topology: Sendable {
    func replicateAccounts(in app: ComponentContext) -> AccountPublisher
    func replicateCarts(in app: ComponentContext) -> CartReplica
    func sessions(in app: ComponentContext) -> any SharedSessions
    func orders(in app: ComponentContext, service: OrderService) -> any SharedOrders
    /// Only the home partition calls it.
    func stock(in app: ComponentContext, recall: StockRecall) -> any SharedSupply
    /// The table of the home partition, whose rows show this deployment's share of the stock.
    var stockTable: StockTable { get }
    var summary: SiteSummary { get }
}

/// The signing keys and logouts of all deployments. `keys` and `end` are the hooks of `SessionSettings`.
protocol SharedSessions: Sendable {
    func keys() async throws -> [JSONWebKeySet.Key]
    func end(_ sessionID: String, until: Int64) async throws
    func serve(in app: ComponentContext, keys: SigningKeys) async throws
}

/// The orders of all deployments. `place`, `orders` and `order` replace those of `OrderService`.
protocol SharedOrders: Sendable {
    func place(
        user: String, card: CardNumber?, to address: Address?, key: IdempotencyKey?, if condition: CartCondition?
    ) async throws -> OrderService.Placement
    func orders(of user: String, limit: Int, after cursor: String?) async throws -> OrderService.Page
    func order(_ id: String, of user: String, waiting wait: Duration) async throws -> OrderAPI.OrderResponse
    func publishRefund(of id: String, reason: String, restocks: Bool) async throws
    func forget(_ user: String) async throws
    /// Returns a 409 for an order that is known here but not stored here, and otherwise nil.
    func whyMissing(_ id: String) async throws -> Problem?
}

/// The stock of all deployments, as the home partition uses it.
protocol SharedSupply: StockSource {
    /// Adds the units that are available elsewhere.
    func shown(_ products: [Product]) async throws -> [Product]
    /// Returns when `admits` is true, or throws `Problem` 503.
    func waitUntilSettled(for orderID: String?) async throws
    func applyPending(_ ids: [String]) async throws
}

extension ComponentContext {
    static let topologyKey: Dependency<(any Topology)?> = Dependency("topology") { _ in nil }

    /// Nil for a standalone shop, and in the front of a partitioned component, which only forwards requests.
    var topology: (any Topology)? {
        let isFront: Bool = partition == nil && ShopPart.partitioned.contains { $0.rawValue == instance.component }
        return isFront ? nil : try? dependency(Self.topologyKey)
    }
}
