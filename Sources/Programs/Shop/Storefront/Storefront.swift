import ApusApp
import ApusCluster

/// The pages for buyers and merchants. They call the methods of the JSON API, and store nothing themselves.
enum Storefront {
    static func add(to app: ComponentContext) throws {
        let cluster: ClusterContext = try app.cluster
        let routes = StoreRoutes(app: app, peers: StorePeers(in: app), publicURL: cluster.publicURL)
        let traces = TraceLinks(consolePort: cluster.consolePort)
        ProductPages.add(to: routes)
        CartPages.add(to: routes)
        CheckoutPages(clock: app.clock, traces: traces).add(to: routes)
        OrderPages(traces: traces).add(to: routes)
        LoginPages.add(to: routes)
        AccountPages.add(to: routes)
        MerchantProductList.add(to: routes)
        MerchantProductPages.add(to: routes)
        MerchantOrderList(admin: OrderAdmin(in: app)).add(to: routes)
        MerchantOrderPage.add(to: routes)
        routes.get("/store", for: .anyone) { _ in .redirect("/") }
        for path in ["/store/**", "/merchant/**"] {
            routes.get(path, for: .anyone) { _ in throw Problem.noPage }
        }
    }
}
