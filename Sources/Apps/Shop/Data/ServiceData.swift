import ApusSQL
import Foundation
import Logging

/// What the instances of a service in one process share: its database, with the schema up to date, and its key.
struct ServiceData: Sendable {
    let database: ServiceDatabase
    /// Empty for a service that has none.
    let key: [UInt8]

    /// - Parameter keys: the folder of the key files.
    /// - Throws: `StartFailure`.
    static func open(
        _ parts: some Collection<ShopPart>, at location: DataLocation, keys: URL, logger: Logger
    ) async throws -> [ShopPart: ServiceData] {
        var opened: [ShopPart: ServiceData] = [:]
        do {
            for part in ShopPart.stored where parts.contains(part) {
                let site = try await DataSite(part, at: location, for: .serving, creates: true).orWhereverItWent()
                opened[part] = try await open(site, keys: keys, logger: logger)
            }
            return opened
        } catch {
            for data in opened.values { data.database.close() }
            guard let error = error as? SQLError else { throw StartFailure(description: "\(error)") }
            let setting = if case .server = location { "--database" } else { "--data \(location)" }
            throw StartFailure(description: "\(setting): \(error.message)")
        }
    }

    private static func open(_ site: DataSite, keys: URL, logger: Logger) async throws -> ServiceData {
        do {
            try await site.database.migrate(site.part.migrations)
            let key = site.part.hasKey ? try await KeyFile(of: site.part, in: keys).key(for: site) : []
            return ServiceData(database: ServiceDatabase(site, logger: logger), key: key)
        } catch {
            site.close()
            guard let error = error as? SQLError else { throw error }
            let advice = "; the user of --database needs CREATE on the database, or must own the schema"
            throw DataFailure(
                "cannot open the database \(site): \(error.code): \(error.message)\(error.code == .permissionDenied ? advice : "")"
            )
        }
    }
}
