import ApusApp
import ApusCluster
import ApusConsole
import ApusCoordination

/// The storefront, and the operator's pages and routes.
struct Dashboard: Component {
    static let storage: ComponentStorage = .stateless
    static let callPolicy: ResiliencePolicy.Configuration = .calls
    static let policyNames: [String] = ["dashboard-orders"]
    /// The path of the operator's pages, on the private port.
    static let path: String = "/internal/dashboard"
    /// The settings that the operator can change.
    static let settings: [(component: String, all: [any AnySetting])] = [
        (Users.name, UserTunable.all), (Auth.name, AuthTunable.all), (Inventory.name, InventoryTunable.all),
        (Payments.name, PaymentTunable.all), (Orders.name, OrderSettings.all),
    ]

    static func build(_ app: ComponentContext) throws {
        let overview = OrderOverview(orders: app.optionalPeer(Orders.self), inventory: app.optionalPeer(Inventory.self))
        let settings: OperatorSettings = allSettings(in: app)
        let pages = ShopPages(overview, in: app)
        try app.cluster.changeConsole { additions in
            additions.sections = [pages]
            additions.settings = settings
        }
        let buyers = PublicPages(
            name: "Apus Shop", tabs: [ConsoleTab(title: "Shop", path: "/"), ConsoleTab(title: "Sale", path: "/sale")])
        app.router.get("/sale") { _, _ in buyers.response(await pages.sale(isPublic: true), at: "/sale") }
        OrderCSV.addRoute(to: app)
        try Storefront.add(to: app)
        SiteSummary.expose(in: app)

        let operators = PublicPages(
            name: "Apus Shop",
            tabs: [ConsoleTab(title: "Shop", path: path), ConsoleTab(title: "Sale", path: path + "/sale")])
        app.internalRoutes { router in
            settings.addRoutes(to: router)
            router.get("/internal/overdue") { _, _ in
                try Response.json(try await overview.overdueOrders(limit: OrderRPC.maxRecent))
            }
            for (verb, kind) in [("retry", SagaIntervention.Kind.retried), ("resolve", .resolved)] {
                router.post(RouterPath("/internal/overdue/:id/:step/" + verb)) { request, context -> Response in
                    let decision = try await request.decodeStrictly(as: Decision.self, context: context)
                    let asked = OrderService.Intervention(
                        orderID: try context.identifier("id"), step: try context.parameters.require("step"), kind: kind,
                        by: decision.by, reason: decision.reason)
                    return try Response.json(try await overview.intervene(asked))
                }
            }
            router.get(RouterPath(path)) { _, _ in operators.response(await pages.overview.value, at: path) }
            router.get(RouterPath(path + "/sale")) { _, _ in
                operators.response(await pages.sale(isPublic: false), at: path + "/sale")
            }
            router.get("/internal/sale") { _, _ in try Response.json(await SaleStatus(asking: overview)) }
            router.put("/internal/stock/:product") { request, context in
                let change = try await request.decodeStrictly(as: StockChange.self, context: context)
                let restock = InventoryAPI.Restock(
                    productID: try ProductID.inPath(context.parameters.require("product")), available: change.available)
                return try Response.json(try await overview.inventory.call(InventoryRPC.restock, restock))
            }
        }
    }

    /// Follows the settings of all components, which may run in other processes.
    private static func allSettings(in app: ComponentContext) -> OperatorSettings {
        let known = OperatorSettings()
        for (name, all) in settings {
            let center = ConfigCenter(store: app.store, namespace: name, defaults: all.defaults, logger: app.logger)
            known.add(center) { name == Orders.name ? OrderSettings.validationError(ofKey: $0, $1) : nil }
            app.run([center])
        }
        if let policies = app.policies { known.add(policies.center) { policies.validationError(of: $1, for: $0) } }
        if let faults = app.faults { known.add(faults.center) { FaultInjector.validationError(of: $1) } }
        return known
    }

    private struct Decision: Decodable {
        let by: String
        let reason: String
    }

    private struct StockChange: Decodable {
        let available: Int64
    }
}
