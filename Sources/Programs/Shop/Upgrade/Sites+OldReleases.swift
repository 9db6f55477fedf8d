import ApusApp

extension SiteMark {
    /// The table in which 0.2.0 and 0.3.0 noted that a site never had links without TLS. Copies of their data must know it.
    static let tlsMigration = SQLMigration(
        "mark", group: "shop-site-tls", statements: ["CREATE TABLE shop_site_tls (name TEXT PRIMARY KEY)"])
}

extension SiteOrders {
    /// The names under which a site of 0.3.0 calls `placeMethod` for an order with a condition or an address. Sites are
    /// upgraded one at a time.
    static let placeAliases: [RPCMethod<Request, Reply>] = [
        RPCMethod("shop.SiteOrders.PlaceIf"), RPCMethod("shop.SiteOrders.PlaceTo"),
    ]
}
