import ApusSQL
import Foundation
import Logging

/// What the instances of a service in one process share: its database, with the schema up to date, and its key.
struct ServiceData: Sendable {
    let database: ServiceDatabase
    /// Empty for a service that has none.
    let key: [UInt8]
    /// Of the orders, if they have several databases; `database` is the first.
    var shards: OrderShards?

    func close() {
        for database in [database] + (shards?.further ?? []) { database.close() }
    }

    /// - Throws: `StartFailure`.
    static func open(_ settings: RunSettings, logger: Logger) async throws -> [ShopPart: ServiceData] {
        let location = settings.location
        var opened: [ShopPart: ServiceData] = [:]
        do {
            for part in ShopPart.stored where settings.parts.contains(part) {
                opened[part] = try await open(site(of: part, settings), settings, logger: logger)
            }
            // After all were checked, so that a refusal leaves no database marked.
            if let site = settings.site {
                for (part, data) in opened { try await SiteMark.write(site, of: part, to: data.database) }
            }
            return opened
        } catch {
            for data in opened.values { data.close() }
            guard let error = error as? SQLError else { throw StartFailure(description: "\(error)") }
            let setting = if case .server = location { "--database" } else { "--data \(location)" }
            throw StartFailure(description: "\(setting): \(error.message)")
        }
    }

    /// A flag that is added or forgotten must not begin a second, empty shop.
    private static func site(of part: ShopPart, _ settings: RunSettings) async throws -> DataSite {
        let (folder, note) = (settings.data.path, settings.data.appending(path: "on-postgresql"))
        let hasFile = FileManager.default.fileExists(atPath: "\(folder)/\(part.databaseFile)")
        if settings.database == nil, !hasFile, let server = try? String(contentsOf: note, encoding: .utf8) {
            throw DataFailure(
                "the shop of \(folder) has its data in \(server); set --database, or choose another folder with --data")
        }
        let site = try await DataSite(part, at: settings.location, for: .serving, creates: true).orWhereverItWent()
        guard site.isOnServer else { return site }
        if hasFile, try await site.database.read({ try site.isVacant($0) }) {
            site.close()
            throw DataFailure(
                "--database: \(site.location) is empty, and \(folder) has the data of a shop; use `shop move`, or choose "
                    + "another folder with --data")
        }
        if !hasFile { try Data(site.location.description.utf8).write(to: note) }
        return site
    }

    private static func open(_ site: DataSite, _ settings: RunSettings, logger: Logger) async throws -> ServiceData {
        do {
            try await site.migrate()
            try await SiteMark.check(site, against: settings.site)
            let key = site.part.hasKey ? try await KeyFile(of: site.part, in: settings.keyFolder).key(for: site) : []
            var data = ServiceData(database: ServiceDatabase(site, logger: logger), key: key)
            if site.part == .order {
                data.shards = try await OrderShards(settings.orderShards, first: site, data.database, logger: logger)
            }
            return data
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
