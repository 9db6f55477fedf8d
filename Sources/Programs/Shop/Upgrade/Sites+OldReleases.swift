import ApusApp
import ApusPrimitives
import ServiceLifecycle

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

extension SiteUsers {
    /// Returns the service that applies the changes of accounts which arrived while this site ran 0.1.0. That release has
    /// stored them, but ignored them.
    func applyingIgnoredChanges(in app: ComponentContext) -> any Service {
        let cursor: Locked<String?> = Locked("")
        return app.repeatingWhileActive("checking replicated users", every: .seconds(5)) {
            while let last = cursor.withLock({ $0 }) {
                let ids: [String] = try await database.query(
                    "SELECT id FROM user_homes WHERE id > \(last) ORDER BY id LIMIT \(RowSweep.pageRows)",
                    as: String.self)
                for id in ids where try await isBehindRecords(id) { try await publish(id) }
                cursor.withLock { $0 = ids.last }
            }
        }
    }
}
