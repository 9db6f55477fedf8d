import ApusPostgres
import ApusPrimitives
import ApusStorage
import Foundation

struct DataStartup {
    let layout: DataLayout
    private(set) var settings: DataSettings
    private(set) var record: DataRecord
    let logger: Logger
    private(set) var databases: [String: [ComponentDatabase]] = [:]
    private(set) var keys: [String: [UInt8]] = [:]
    private(set) var partitions: PartitionSet?
    private(set) var databaseID: Int?

    /// Returns all databases in the order of `schemas`. After an error, none is open.
    mutating func open(
        _ schemas: [DatabaseSchema], prepare: (String, [ComponentDatabase]) async throws -> Void
    ) async throws -> [ComponentDatabase] {
        do {
            // Another replica may write the note at any time, but only after it has filled the database.
            let noted: String? = note.server
            var onServer: SchemaRecord? =
                settings.usesPostgresEngines ? try await SchemaRecord(layout, settings: settings) : nil
            defer { onServer?.database.close() }
            record.givenUp = try await onServer?.check(schemas, tokens: settings.startEmptyTokens) ?? []
            databaseID = try await onServer?.databaseID()
            if let noted, let databaseID, record.givenUp.isEmpty, try await onServer?.isVacant() == true {
                guard note.isReplaced(at: settings.location, by: databaseID) else {
                    throw note.emptyDatabaseError(at: settings.location, insteadOf: noted)
                }
                logger.warning("the database was dropped and created again, and starts empty")
            }
            // Until the database has a record, only the data directory knows what is missing.
            if onServer?.recorded.isEmpty == true, access(settings.directory.path, W_OK) == 0 {
                record.isKept = try record.record.read() != nil
            }
            // None is migrated until all are known to be there.
            var found: [StoredDatabase] = []
            for schema in schemas { found.append(try await find(schema)) }
            if try await record.checkPartitions(beside: found) { settings.isPartitioned = true }
            try await rehearse(found)
            for stored in found {
                do { try await migrate(stored) } catch { throw explained(error, at: stored) }
            }
            partitions = try await PartitionSet(layout, settings: settings, databases: found, logger: logger)
            for schema in schemas {
                try await prepare(schema.name, databases[schema.name] ?? [])
                try await handleDataLoss(of: schema)
            }
            try await onServer?.update()
            let all = schemas.flatMap { databases[$0.name] ?? [] }
            do {
                try await record.advance(all + (partitions.map { [$0.control] } ?? []))
            } catch let error as SQLError where error.code == .readOnly || error.code == .full {
                // The components serve reads, and become ready when writes succeed again.
                logger.warning("a database rejects writes", metadata: ["error": "\(error)"])
            }
            for database in all { try await database.verifyIfSmall() }
            return all
        } catch {
            for database in databases.values.joined() { database.close() }
            partitions?.control.close()
            guard let error = error as? SQLError else {
                throw error as? AppError ?? AppError(ErrorText.describe(error), cause: error)
            }
            let setting =
                settings.database == nil
                ? "\(layout.terms.dataSetting) \(settings.location)" : layout.terms.databaseSetting
            throw AppError("\(setting): \(error.message)", cause: error)
        }
    }

    private var note: ServerNote { ServerNote(.database, of: layout, in: settings.directory) }

    /// Opens the main database. Adding or forgetting the address of PostgreSQL must not begin a second, empty installation.
    private mutating func find(_ schema: DatabaseSchema) async throws -> StoredDatabase {
        let terms = layout.terms
        let directory = settings.directory.path
        let file = "\(directory)/\(schema.fileName())"
        let hasFile = FileManager.default.fileExists(atPath: file)
        if settings.database == nil, !hasFile {
            try note.checkIsAbsent()
            try await record.checkMayBeNew(schema, at: settings.location, called: file)
        }
        let stored = try await StoredDatabase(schema, of: layout, at: settings.location, for: .serving, creates: true)
            .followingMoves()
        add(stored)
        do {
            // Files that a move has left lead to the server. Any others are outdated.
            if settings.database == nil, !stored.isOnServer { try note.checkIsAbsent() }
            if stored.isOnServer, hasFile, try await stored.isVacant(),
                let local = try await StoredDatabase.existing(schema, of: layout, at: .directory(settings.directory))
            {
                local.close()
                throw AppError(
                    "\(terms.databaseSetting): \(stored.location) is empty, and \(directory) has the data of a "
                        + "\(terms.deployment); use `\(layout.application) move`, or \(layout.directoryAdvice)")
            }
            try await record.check(stored)
            return stored
        } catch {
            throw explained(error, at: stored)
        }
    }

    private mutating func migrate(_ stored: StoredDatabase) async throws {
        let schema = stored.schema
        let keyFile = schema.hasKey ? KeyFile(schema, of: layout, with: settings) : nil
        let key = try await keyFile?.key(for: stored, in: record) ?? []
        try await stored.migrate()
        try await stored.checkTables()
        try await stored.checkShards()
        try await record.checkShards(of: stored)
        try await schema.afterMigration?(stored)
        try await keyFile?.record(key, at: stored, in: record)
        try await record.adoptIfGivenUp(stored)
        keys[schema.name] = key
        guard try await stored.shards() == nil else { throw AppError("the shards of \(schema.name) were not merged") }
    }

    private mutating func add(_ stored: StoredDatabase) {
        databases[stored.schema.name, default: []].append(ComponentDatabase(stored, logger: logger))
    }

    private func handleDataLoss(of schema: DatabaseSchema) async throws {
        let sources = [schema] + layout.schemas.filter { schema.dependencies.contains($0.name) }
        guard let hook = schema.afterDataLoss, sources.contains(where: { record.isGivenUp($0.fileName()) }) else {
            return
        }
        for database in databases[schema.name] ?? [] { try await database.transaction(hook) }
    }

    func explained(_ error: any Error, at stored: StoredDatabase) -> any Error {
        guard let error = error as? SQLError else { return error }
        let advice: String =
            switch error.code {
            case .permissionDenied:
                "; the user of \(layout.terms.databaseSetting) needs CREATE on the database, or must own the schema"
            case .corrupt, .notADatabase: "; \(layout.restoreAdvice)"
            default: ""
            }
        return AppError("cannot open the database \(stored): \(error.code): \(error.message)\(advice)", cause: error)
    }
}
