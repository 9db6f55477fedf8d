import ApusPostgres

/// Records where the first partition last ran, so that a copy of it does not take over the original's other partitions.
///
/// A copy that `cp` or `pg_dump` has made has the same catalog, with their addresses. A promoted standby and data that was
/// carried elsewhere differ from such a copy in that their original is gone.
enum PartitionOrigin {
    static let table: String = "apus_partition_origin"
    /// How long the original may take to respond before it counts as gone.
    private static let timeout: Duration = .seconds(3)

    static let migration: SQLMigration = SQLMigration(
        "1 origin", group: "apus.partition-origin",
        statements: ["CREATE TABLE apus_partition_origin (location TEXT PRIMARY KEY)"])

    /// Stores the location of a migrated control database, without its secrets.
    static func record(in control: StoredDatabase, _ connection: any SQLConnection) throws {
        var location: DataLocation = control.location
        if case .server(let address, _) = location {
            location = .server(address.withSecrets(of: try PostgresAddress("")))
        }
        guard try read(from: control, connection)?.description != location.description else { return }
        try connection.execute("DELETE FROM apus_partition_origin")
        try connection.execute("INSERT INTO apus_partition_origin (location) VALUES (\(location.secretText))")
    }

    /// - Throws: `AppError` if `control` is a copy of data that is still in its place, and has partitions elsewhere.
    static func checkIsNoCopy(_ control: StoredDatabase, with catalog: PartitionCatalog) async throws {
        guard catalog.members.contains(where: { $0.address != nil }),
            let origin = try await control.database.read({ try read(from: control, $0) }),
            origin.description != control.location.description
        else { return }
        let isCopy: Bool
        do {
            isCopy = try await Deadline.within(timeout) { try await hasOriginal(at: origin, of: control, catalog) }
        } catch {
            try Task.checkCancellation()
            // The server is there, and a copy for staging usually has another password.
            isCopy = (error as? SQLError)?.isPasswordRejected == true
        }
        guard isCopy else { return }
        let name: String = control.layout.application
        throw AppError(
            "\(control.location) is a copy of \(origin), and would write to the same further partitions; make a copy with "
                + "`\(name) backup` and `\(name) restore`; or, if it replaces the original, delete the row of \(table) in "
                + "\(control)")
    }

    private static func read(from control: StoredDatabase, _ connection: any SQLConnection) throws -> DataLocation? {
        guard try control.tables(connection).contains(table) else { return nil }
        let text: String? = try connection.queryValue("SELECT location FROM apus_partition_origin")
        return try text.map { try DataLocation($0, from: table) }
    }

    /// Returns whether `origin` has the same catalog, and is not just another name for the location of `control`.
    private static func hasOriginal(at origin: DataLocation, of control: StoredDatabase, _ catalog: PartitionCatalog)
        async throws -> Bool
    {
        let layout: DataLayout = control.layout
        var origin: DataLocation = origin
        if case .server(let former, _) = origin, case .server(let own, _) = control.location {
            origin = .server(former.withSecrets(of: own))
        }
        guard
            let original = try await StoredDatabase.existing(layout.controlSchema, of: layout, at: origin)?
                .followingMoves()
        else { return false }
        defer { original.close() }
        guard try await original.database.read({ try PartitionCatalog.read($0) })?.identity == catalog.identity else {
            return false
        }
        return try await layout.resolve(original.location, from: table).identity
            != layout.resolve(control.location, from: table).identity
    }
}
