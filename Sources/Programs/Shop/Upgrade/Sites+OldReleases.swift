import ApusApp

extension SiteMark {
    /// Create and remove the table in which 0.2.0 and 0.3.0 noted that a site never had links without TLS.
    static let tlsMigrations: [SQLMigration] = [
        SQLMigration(
            "mark", group: "shop-site-tls", statements: ["CREATE TABLE shop_site_tls (name TEXT PRIMARY KEY)"]),
        SQLMigration("removal", group: "shop-site-tls", statements: ["DROP TABLE shop_site_tls"]),
    ]
}
