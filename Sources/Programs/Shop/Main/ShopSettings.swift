import ApusApp
import ApusPromQL
import ApusRedis
import ApusSites
import Foundation

/// The `SHOP_` variables that have no equivalent among the variables of an `App`.
struct ShopSettings: Sendable {
    static let dependency: Dependency<ShopSettings> = Dependency("settings") { try ShopSettings($0.variables) }
    /// The value of `cache` that needs no server.
    static let cacheInMemory: String = "memory"

    /// The URL of Redis, with its password, or `cacheInMemory`; nil caches nothing.
    let cache: String?
    /// How long the working records of an ended order are kept, in whole seconds; nil removes none.
    let retention: Duration?
    /// Nil keeps the carts as plain rows.
    let carts: CartReplication?
    /// Nil unless the shop runs at several sites.
    let site: SiteChoice?

    /// - Throws: `AppError.invalid`, which never quotes a URL, because that may hold a password.
    init(_ variables: AppVariables) throws {
        cache = try Self.cache(in: variables)
        retention = try variables["SHOP_RETENTION"].map(Self.retention)
        carts = try CartReplication(variables)
        site = try SiteChoice(variables)
        if site != nil, variables["APUS_RPC_PORT"] != nil {
            throw AppError.invalid("APUS_RPC_PORT: a site can reject requests for outdated data only on its HTTP port")
        }
        if site != nil, let carts, carts.listen != nil || !carts.peers.isEmpty {
            throw AppError.invalid(
                "--site: sites share their carts by themselves; leave out --cart-listen and --cart-peers")
        }
    }

    /// Makes a start reject the data of another site, before and after its migrations.
    func checkSite(in layout: inout DataLayout) {
        for index in layout.schemas.indices {
            let schema: DatabaseSchema = layout.schemas[index]
            layout.schemas[index].beforeMigration = { stored in
                try await SiteMark.check(stored, against: site)
                try await schema.beforeMigration?(stored)
            }
            layout.schemas[index].afterMigration = { stored in
                try await SiteMark.check(stored, against: site)
                try await schema.afterMigration?(stored)
            }
        }
    }

    private static func retention(_ text: String) throws -> Duration {
        if let length = PrometheusDuration.milliseconds(text), length >= 1000, length % 1000 == 0 {
            return .milliseconds(length)
        }
        throw AppError.invalid(
            "SHOP_RETENTION: '\(text)' is not a duration of 1s to 292y; use whole numbers, such as 90s, 1h30m, 30d or 2y"
        )
    }

    private static func cache(in variables: AppVariables) throws -> String? {
        guard let text = variables["SHOP_CACHE"], text.lowercased() != "off" else { return nil }
        if text.lowercased() == cacheInMemory { return cacheInMemory }
        let name: String = text.lowercased() == "redis" ? "REDIS_URL" : "SHOP_CACHE"
        guard let url = variables[name] else {
            throw AppError.invalid("SHOP_CACHE: 'redis' needs the variable REDIS_URL; or give the URL itself")
        }
        guard url.contains("://") else {
            throw AppError.invalid("\(name): use off, memory, redis, or a URL such as redis://127.0.0.1:6379")
        }
        // This only validates the URL: the client does not connect before it is used.
        do { _ = try RedisClient(url: url) } catch { throw AppError.invalid("\(name): \(error.message)") }
        return url
    }
}

extension SiteChoice {
    /// Returns nil if no site is configured, and throws `AppError.invalid` for invalid variables.
    init?(_ variables: AppVariables) throws {
        guard let name = variables["SHOP_SITE"], variables["SHOP_SITES"] != nil,
            let file = variables.values["SHOP_SITES"]
        else {
            guard variables["SHOP_SITE"] ?? variables["SHOP_SITES"] != nil else { return nil }
            throw AppError.invalid(
                variables["SHOP_SITE"] == nil ? "SHOP_SITES: needs --site" : "SHOP_SITE: needs --sites")
        }
        do { map = try SiteMap(contentsOf: file) } catch { throw AppError.invalid("SHOP_SITES: \(error)") }
        (self.name, self.file) = (name.lowercased(), URL(filePath: file).path(percentEncoded: false))
        guard map[self.name] != nil else {
            let names = map.sites.map(\.name).joined(separator: ", ")
            throw AppError.invalid("SHOP_SITE: \(file) has no site '\(name)'; it has \(names)")
        }
    }
}
