import ApusApp
import Logging

/// The migrated databases and the key that the instances of a service in one process share.
struct ServiceData: Sendable {
    let databases: [ComponentDatabase]
    /// Empty for a service that has none.
    let key: [UInt8]
    /// Nil unless the orders have several databases.
    let shards: OrderShards?

    var database: ComponentDatabase { databases[0] }

    /// - Throws: `AppError`.
    static func open(_ settings: RunSettings, logger: Logger) async throws -> (
        all: AppData, parts: [ShopPart: ServiceData]
    ) {
        let schemas: [DatabaseSchema] = ShopPart.stored.map { part in
            var schema = part.schema
            schema.afterMigration = { stored in
                try await SiteMark.check(stored, of: part, against: settings.site)
                if part == .order, let count = settings.orderShards { try await OrderShards.begin(count, at: stored) }
            }
            return schema
        }
        var shards: [String: OrderShards] = [:]
        let data = try await AppData(
            DataLayout(shopSchemas: schemas), settings: settings.dataSettings, opening: settings.parts.map(\.rawValue),
            logger: logger
        ) { name, databases in
            shards[name] = try await OrderShards(databases, logger: logger)
            if let site = settings.site, let part = ShopPart(rawValue: name) {
                try await SiteMark.write(site, of: part, to: databases[0])
            }
        }
        var parts: [ShopPart: ServiceData] = [:]
        for part in settings.parts.intersection(ShopPart.stored) {
            let name = part.rawValue
            parts[part] = ServiceData(
                databases: data.databases(of: name), key: data.key(of: name), shards: shards[name])
        }
        return (data, parts)
    }
}
