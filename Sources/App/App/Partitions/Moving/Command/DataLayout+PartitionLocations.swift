import ApusPostgres
import Foundation

extension DataLayout {
    /// How long the former location of a partition may take to respond before it counts as gone.
    private static let formerLocationTimeout: Duration = .seconds(8)

    /// Stores new addresses or passwords of partitions. It moves no data, and the former locations need not be reachable.
    ///
    /// Running owners reopen these partitions within about two seconds, and a resharding continues. Either all locations
    /// are stored or none. A password is stored only if the location itself has it.
    ///
    /// - Parameters:
    ///   - locations: by the number of the partition, from 2. Nothing happens if it is empty.
    ///   - report: is called with a line for each partition.
    /// - Throws: `AppError` if a location is unreachable, lacks the partition's data, or is a copy of data that is still in
    ///   use; `SQLError` if the first partition is unreachable.
    func setPartitionLocations(
        _ settings: DataSettings, to locations: [Int: DataLocation], report: (String) -> Void
    ) async throws {
        guard !locations.isEmpty else { return }
        let partitions = try await PartitionSet(existing: self, settings: settings)
        defer { partitions.control.close() }
        // After a failover of the first partition, another one may have a newer catalog.
        try await partitions.readSnapshots(partitions.catalog.members.map(\.number))
        try await partitions.refresh()
        let changes: [(number: Int, location: DataLocation)] = try await locations.sorted { $0.key < $1.key }
            .mapConcurrently { change in
                let location: DataLocation = try await accept(change.value, for: change.key, of: partitions)
                return (change.key, location)
            }
        let isOnServer: Bool = !partitions.control.isFile
        try await partitions.control.transaction { connection in
            guard var catalog = try PartitionCatalog.read(connection) else { throw AppError("the catalog is missing") }
            let old: PartitionCatalog = catalog
            for (number, location) in changes {
                guard let index = catalog.members.firstIndex(where: { $0.number == number }) else {
                    throw AppError("--set-location: partition \(number) has been removed meanwhile")
                }
                catalog.members[index].address = location.secretText
            }
            // The old addresses may have passwords, which must not stay in free pages.
            if !isOnServer { _ = try connection.query("PRAGMA secure_delete = ON") }
            if catalog != old { try catalog.write(connection) }
        }
        for (number, location) in changes { report("Partition \(number) is now at \(location).") }
    }

    /// Returns a location as the catalog stores it, and a text that all its spellings have in common.
    ///
    /// Other processes have other defaults, so the host, the database and the user are filled in. Secrets are not.
    func resolve(_ location: DataLocation, from flag: String) async throws -> (location: DataLocation, identity: String)
    {
        switch location {
        case .directory(let url): return (location, url.absoluteURL.resolvingSymlinksInPath().path)
        case .server(let given, _):
            do {
                let server = try await PostgresDatabase(given)
                defer { server.close() }
                let rows = try await server.query("SELECT concat(pg_postmaster_start_time(), current_database())")
                return (.server(server.address.withSecrets(of: given)), try rows[0].decode(at: 0))
            } catch let error as SQLError {
                throw AppError("\(flag): \(error.message)", cause: error)
            }
        }
    }

    /// Checks a new location, and returns it as the catalog stores it.
    private func accept(_ given: DataLocation, for number: Int, of partitions: PartitionSet) async throws
        -> DataLocation
    {
        guard number != 1 else {
            throw AppError.invalid(
                "--set-location: partition 1 is where \(terms.databaseSetting) or \(terms.dataSetting) says; change that, "
                    + "and restart the processes")
        }
        guard var member = partitions.catalog.members.first(where: { $0.number == number }) else {
            throw AppError.invalid("--set-location: there is no partition \(number)")
        }
        let location: DataLocation = try await resolve(given, from: "--set-location").location
        member.address = location.secretText
        let databases: [StoredDatabase]
        do {
            databases = try await open(member, of: partitions.catalog, first: location, for: .maintenance)
        } catch let error as AppError {
            throw AppError(
                "--set-location: \(location) does not have the data of partition \(number), and this command moves none",
                cause: error)
        }
        defer { for stored in databases { stored.close() } }
        try await checkIsNoCopy(databases[0].location, of: number, in: partitions)
        for stored in databases { try await partitions.record.check(stored) }
        return location
    }

    /// The owner would go on writing to the original until it notices the change, and the copy would lack those writes.
    private func checkIsNoCopy(_ location: DataLocation, of number: Int, in partitions: PartitionSet) async throws {
        let former = try? await Deadline.within(Self.formerLocationTimeout) {
            let databases: [StoredDatabase] = try await partitions.open(number, for: .maintenance)
            for stored in databases { stored.close() }
            return try await resolve(databases[0].location, from: "--set-location")
        }
        try Task.checkCancellation()
        guard let former, try await resolve(location, from: "--set-location").identity != former.identity else {
            return
        }
        throw AppError(
            "--set-location: \(location) is a copy of partition \(number), which is still available at \(former.location); "
                + "shut that down first, or move its keys with `\(application) reshard`")
    }
}
