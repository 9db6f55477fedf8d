import ApusPostgres
import ApusPrimitives
public import Logging
public import ServiceLifecycle

/// The databases and keys of the components in one process, checked for data loss and migrated.
public final class AppData: Sendable {

    /// Nil unless this process runs partitioned components.
    let partitions: PartitionSet?
    /// PostgreSQL's object ID of the database that has everything; nil for other deployments.
    let databaseID: Int?
    /// The databases in the order of the layout, except for those of partitioned components.
    public let databases: [ComponentDatabase]
    private let databasesByName: [String: [ComponentDatabase]]
    private let keys: [String: [UInt8]]
    private let record: DataRecord
    private let logger: Logger

    /// Opens the databases, and creates those that never existed.
    ///
    /// - Parameters:
    ///   - names: the components of this process. Names without a schema are ignored.
    ///   - prepare: is called with the databases of each component, after all were accepted and migrated.
    /// - Throws: `AppError`.
    public init(
        _ layout: DataLayout, settings: DataSettings, opening names: [String], logger: Logger,
        prepare: (String, [ComponentDatabase]) async throws -> Void = { _, _ in }
    ) async throws {
        try layout.validate()
        if !settings.usesPostgresEngines { try DataDirectory(layout, at: settings.directory) }
        let schemas = layout.schemas.filter { names.contains($0.name) }
        var budgeted: DataLayout = layout
        budgeted.postgres.connections = settings.connections ?? layout.postgres.connections
        var startup = DataStartup(
            layout: budgeted, settings: settings, record: DataRecord(budgeted, of: settings), logger: logger)
        let all = try await startup.open(schemas, prepare: prepare)
        let owned = startup.partitions == nil ? [] : layout.partitionedSchemas.map { $0.fileName() }
        databases = all.filter { !owned.contains($0.name) }
        partitions = startup.partitions
        databaseID = startup.databaseID
        databasesByName = startup.databases
        keys = startup.keys
        record = startup.record
        self.logger = logger
        if isPartitioned, !settings.replicas.isEmpty {
            logger.warning(
                "read replicas are ignored for partitioned data; these components read from their primaries",
                metadata: ["components": "\(layout.partitionedSchemas.map(\.name).joined(separator: ","))"])
        }
    }

    /// Whether this process runs components whose data is partitioned.
    package var isPartitioned: Bool { partitions != nil }

    /// Returns a component's main database followed by its further shards, or nothing if it has no open database.
    ///
    /// For a partitioned component it is that of the first partition, without its fence.
    public func databases(of name: String) -> [ComponentDatabase] { databasesByName[name] ?? [] }

    /// Returns a component's 32-byte key, or no bytes if it has none.
    public func key(of name: String) -> [UInt8] { keys[name] ?? [] }

    /// The service that checks the files for damage and records their generations, every five seconds.
    public var maintenance: any Service { record.maintenance(of: databases, logger: logger) }

    /// Marks the copies made during this run as outdated, and closes the databases. Call it after all components have stopped.
    public func close() async {
        do {
            try await Deadline.within(DataRecord.interval) { try await self.record.advance(self.databases) }
        } catch {
            logger.warning(
                "cannot record the state of the databases", metadata: ["error": "\(ErrorText.describe(error))"])
        }
        for database in databasesByName.values.joined() { database.close() }
        partitions?.control.close()
    }
}
