import ApusSQL
import ApusStorage
import Foundation

/// The record of the databases and directories that a shop has had, so that it never takes a lost one for a new one.
struct ShopInstallation: Sendable {
    static let advice = "put it back, or restore a backup with `shop restore`"
    /// Another process may advance and record a generation between our reading of the mark and of the record.
    private static let maxInspections = 3
    /// A row in one of these tables shows that there was an order, and so that all services have had a database.
    private static let tablesOfOrders: [(part: ShopPart, table: String)] = [
        (.order, "orders"), (.inventory, "reservations"), (.payment, "ledger"),
    ]

    let record: Installation
    private let folder: DiskFolder

    init(in data: URL) {
        folder = DiskFolder(path: data.path)
        record = Installation(directory: folder.path, advice: Self.advice)
    }

    /// Returns the directories that a process with these settings keeps state in.
    static func directories(of settings: RunSettings) -> [Installation.Part] {
        var names = settings.controlPlane == nil ? [BackupFolder.registry] : []
        if settings.parts.contains(.mail), settings.hasEventLog {
            names += settings.names(of: .mail).map { "messages/\($0)" }
        }
        if settings.isInMesh { names.append("mesh") }
        if settings.console != nil { names.append("console") }
        return names.map(Installation.Part.directory)
    }

    /// Returns the path of the file by which an operator gives up the part called `name`.
    func signal(for name: String) -> String { folder.file(Installation.signal(for: name)) }

    func isGivenUp(_ name: String) -> Bool { folder.has(Installation.signal(for: name)) }

    /// Checks that a database is the one that this folder has known, and no older copy of it.
    ///
    /// - Throws: `InstallationError`, `DataFailure`, `SQLError`.
    func check(_ site: DataSite) async throws {
        // The other shards are useless without this one.
        let record =
            site.shard == 1 ? record : Installation(directory: folder.path, advice: Self.advice, wayOut: .newDirectory)
        for attempt in 1...Self.maxInspections {
            let mark = try await DatabaseMark.read(at: site)
            let parts = [Installation.Part.inspected(site.fileName, at: site.description, mark: mark)]
            do {
                try record.check(parts)
                break
            } catch is InstallationError where attempt < Self.maxInspections {
                continue
            }
        }
        if try await site.database.read({ try site.isVacant($0) }) {
            try await checkMayBeNew(site.part, at: site.location, called: site.description)
        }
    }

    /// Checks all that the folder has recorded, before the data is copied.
    func checkAll(_ sites: ShopSites) async throws {
        try record.checkAll()
        for site in sites.all { try await check(site) }
    }

    /// Checks that the database of `part`, which is missing or empty, has never had data.
    ///
    /// The other services are asked too, since a folder may have no record yet, or may last no longer than its container.
    func checkMayBeNew(_ part: ShopPart, at location: DataLocation, called description: String) async throws {
        try record.check([.inspected(part.databaseFile, at: description, mark: nil)])
        guard !isGivenUp(part.databaseFile) else { return }
        for witness in Self.tablesOfOrders where witness.part != part {
            guard try await Self.hasRows(in: witness.table, of: witness.part, at: location) else { continue }
            throw DataFailure(
                "\(description) is missing or empty, although this shop has taken orders: \(Self.advice); or, to start "
                    + "afresh without it, create the empty file \(signal(for: part.databaseFile))")
        }
    }

    /// Accepts the database as it is if the operator has given the recorded one up.
    func adoptIfGivenUp(_ site: DataSite) async throws {
        guard isGivenUp(site.fileName) else { return }
        let identity = try record.read()?.entries[site.fileName]?.identity
        try await site.database.transaction { try DatabaseMark.succeed(identity, $0) }
    }

    /// Advances the generation of each database, and records it once it is committed.
    func advance(_ databases: [ServiceDatabase]) async throws {
        var parts: [Installation.Part] = []
        var failure: (any Error)?
        for database in databases {
            do {
                parts.append(.inspected(database.name, mark: try await database.transaction(DatabaseMark.advance)))
            } catch {
                failure = error
            }
        }
        if !parts.isEmpty { try record.add(parts) }
        if let failure { throw failure }
    }

    private static func hasRows(in table: String, of part: ShopPart, at location: DataLocation) async throws -> Bool {
        if case .folder(let folder) = location, !DiskFolder(path: folder.path).has(part.databaseFile) { return false }
        let site = try await DataSite(part, at: location, for: .maintenance)
        defer { site.close() }
        do {
            return try await site.database.read { connection in
                try site.tables(connection).contains(table)
                    && connection.queryOne("SELECT 1 FROM \(raw: table) LIMIT 1") != nil
            }
        } catch let error as SQLError where error.code == .permissionDenied {
            // Each service may have a database user of its own.
            return false
        }
    }
}
