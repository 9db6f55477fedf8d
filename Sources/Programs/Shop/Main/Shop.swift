import ApusApp
import ApusCluster
import ApusShopLoad

/// The reference order platform on Apus.
@main
struct Shop: App {
    static let components: [any Component.Type] = [
        Users.self, Auth.self, Carts.self, Inventory.self, Payments.self, Mailer.self, Orders.self, Dashboard.self,
    ]
    static let commands: [any ParsableCommand.Type] = [
        AuditCommand.self, OrdersCommand.self, MerchantsCommand.self, ProductsCommand.self, LoadCommand.self,
    ]
    static let extensions: [any AppExtension] = [Cluster.shop, ShopVariables(), ShopProcess()]
    static let login: [LoginProvider] = [Auth.login]
    static let errorFormat: ErrorFormat = StoreLayout.errorFormat
    /// `--cors-origins` lists the origins. They get no credentials, because they must not read a buyer's pages.
    static let cors: CORSSettings = CORSSettings(origins: [], exposedHeaders: ["ETag"])
}
