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

    var databases: [ServiceDatabase] { [database] + (shards?.further ?? []) }

    func close() {
        for database in databases { database.close() }
    }

    /// - Throws: `StartFailure`.
    static func open(_ settings: RunSettings, logger: Logger) async throws -> [ShopPart: ServiceData] {
        let (location, installation) = (settings.location, ShopInstallation(in: settings.data))
        var sites: [DataSite] = []
        var opened: [ShopPart: ServiceData] = [:]
        do {
            // None is migrated until all are known to be there.
            for part in ShopPart.stored where settings.parts.contains(part) {
                sites.append(try await site(of: part, settings, installation))
            }
            for site in sites { opened[site.part] = try await open(site, settings, installation, logger: logger) }
            // After all were checked, so that a refusal leaves no database marked.
            if let site = settings.site {
                for (part, data) in opened { try await SiteMark.write(site, of: part, to: data.database) }
            }
            if [ShopPart.user, .auth].contains(where: { installation.isGivenUp($0.databaseFile) }) {
                try await opened[.auth]?.database.transaction(AuthStore.endAllSessions)
            }
            do {
                try await installation.advance(opened.databases)
            } catch let error as SQLError where error.code == .readOnly || error.code == .full {
                // The services serve reads, and become ready when writes succeed again.
                logger.warning("a database takes no writes", metadata: ["error": "\(error)"])
            }
            for database in opened.databases { try await database.verifyIfSmall() }
            return opened
        } catch {
            for data in opened.values { data.close() }
            for site in sites where opened[site.part] == nil { site.close() }
            guard let error = error as? SQLError else { throw StartFailure(description: "\(error)") }
            let setting = if case .server = location { "--database" } else { "--data \(location)" }
            throw StartFailure(description: "\(setting): \(error.message)")
        }
    }

    /// A flag that is added or forgotten must not begin a second, empty shop.
    private static func site(of part: ShopPart, _ settings: RunSettings, _ installation: ShopInstallation) async throws
        -> DataSite
    {
        let (folder, note) = (settings.data.path, settings.data.appending(path: "on-postgresql"))
        let hasFile = FileManager.default.fileExists(atPath: "\(folder)/\(part.databaseFile)")
        if settings.database == nil, !hasFile, let server = try? String(contentsOf: note, encoding: .utf8) {
            throw DataFailure(
                "the shop of \(folder) has its data in \(server); set --database, or choose another folder with --data")
        }
        if settings.database == nil, !hasFile {
            try await installation.checkMayBeNew(part, at: settings.location, called: "\(folder)/\(part.databaseFile)")
        }
        let site = try await DataSite(part, at: settings.location, for: .serving, creates: true).orWhereverItWent()
        do {
            if site.isOnServer, hasFile, try await site.database.read({ try site.isVacant($0) }) {
                throw DataFailure(
                    "--database: \(site.location) is empty, and \(folder) has the data of a shop; use `shop move`, or choose "
                        + "another folder with --data")
            }
            try await installation.check(site)
            if site.isOnServer, !hasFile { try Data(site.location.description.utf8).write(to: note) }
            return site
        } catch {
            site.close()
            throw failure(error, at: site)
        }
    }

    private static func open(
        _ site: DataSite, _ settings: RunSettings, _ installation: ShopInstallation, logger: Logger
    ) async throws -> ServiceData {
        do {
            let isNew = try await site.database.read { try site.isVacant($0) }
            let keyFile = site.part.hasKey ? KeyFile(of: site.part, in: settings.keyFolder) : nil
            let key = try await keyFile?.key(for: site, in: installation) ?? []
            try await site.migrate(upgradingFormats: isNew || settings.upgradesData)
            try await SiteMark.check(site, against: settings.site)
            try await keyFile?.record(key, at: site, in: installation)
            try await installation.adoptIfGivenUp(site)
            var data = ServiceData(database: ServiceDatabase(site, logger: logger), key: key)
            if site.part == .order {
                data.shards = try await OrderShards(
                    settings.orderShards, first: site, data.database, in: installation, logger: logger)
            }
            return data
        } catch {
            throw failure(error, at: site)
        }
    }

    private static func failure(_ error: any Error, at site: DataSite) -> any Error {
        guard let error = error as? SQLError else { return error }
        let advice =
            switch error.code {
            case .permissionDenied: "; the user of --database needs CREATE on the database, or must own the schema"
            case .corrupt, .notADatabase: "; \(ShopInstallation.advice)"
            default: ""
            }
        return DataFailure("cannot open the database \(site): \(error.code): \(error.message)\(advice)")
    }
}

extension [ShopPart: ServiceData] {
    /// The databases of all services and shards, in a fixed order.
    var databases: [ServiceDatabase] { ShopPart.stored.flatMap { self[$0]?.databases ?? [] } }
}
