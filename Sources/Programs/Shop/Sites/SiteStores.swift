import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusSecurity
import ApusSites

/// Records by key, each as JSON.
typealias SiteRecords = CRDTStore<MVRegister<Bytes>>

extension ShopPart {
    static let siteStores: [(part: ShopPart, name: String)] = [
        (.user, "users"), (.auth, "sessions"), (.cart, "carts"), (.inventory, "stock"), (.order, "orders"),
    ]

    var component: any Component.Type { Shop.components.filter { $0.name == rawValue }[0] }

    var replicaID: SiteReplica.ID { SiteReplica.ID(application: "shop", component: rawValue) }

    var siteStoreSettings: CRDTStoreSettings {
        var settings = CRDTStoreSettings()
        // Accounts, carts and stock are also fetched on demand, but an order that is not copied yet can be lost.
        settings.interval = .milliseconds(self == .order ? 200 : self == .inventory ? 2_000 : 500)
        // A call to a site that does not respond to probes fails without traffic, so a long backoff would save nothing.
        settings.maxInterval = .seconds(1)
        return settings
    }
}

extension ComponentContext {
    var part: ShopPart { ShopPart(rawValue: instance.component) ?? .order }

    /// The store that this service shares with the other sites.
    func store<Value>(
        at site: LocalSite, in database: (any SQLDatabase)? = nil, merging: @escaping CRDTStore<Value>.Merge
    ) -> CRDTStore<Value> {
        CRDTStore(
            ShopPart.siteStores.first { $0.part == part }?.name ?? part.rawValue, database: database ?? self.database,
            peers: site.network.peers(), settings: part.siteStoreSettings,
            milliseconds: { [clock] in clock.milliseconds }, logger: logger,
            merging: merging)
    }
}
