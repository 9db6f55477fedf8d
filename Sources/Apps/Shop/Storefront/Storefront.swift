import ApusApp

/// The pages for buyers and merchants. They are a client of the public JSON API, and store nothing themselves.
enum Storefront {
    static func add(to router: Router<ServiceContext>, on platform: ShopPlatform) {
        let routes: StoreRoutes = StoreRoutes(router: router, client: platform.client, publicURL: platform.publicURL)
        let traces: TraceLinks = TraceLinks(consolePort: platform.settings.consolePort)
        ProductPages.add(to: routes)
        CartPages.add(to: routes)
        CheckoutPages(clock: platform.clock, traces: traces).add(to: routes)
        OrderPages(traces: traces).add(to: routes)
        LoginPages.add(to: routes)
        AccountPages.add(to: routes)
        MerchantProductList.add(to: routes)
        MerchantProductPages.add(to: routes)
        MerchantOrderList(client: platform.client).add(to: routes)
        MerchantOrderPage(client: platform.client).add(to: routes)
        routes.get("/store", for: .anyone) { _ in .redirect("/") }
        for path in ["/store/**", "/merchant/**"] {
            routes.get(path, for: .anyone) { _ in throw Problem.notFound("The shop has no page at this address.") }
        }
    }
}
