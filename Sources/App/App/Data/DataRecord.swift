import ApusStorage
import Foundation

/// The record of the databases and directories that an application has had, so that it never mistakes a lost one for a new one.
struct DataRecord: Sendable {
    /// Another process may advance and record a generation between our reading of the mark and of the record.
    private static let maxInspections: Int = 3
    /// After a crash, a copy of a file that is younger than this may be mistaken for the file itself.
    static let interval: Duration = .seconds(5)

    let record: Installation
    let layout: DataLayout
    private let directory: DiskFolder

    /// False if a `SchemaRecord` takes its place. Nothing is then checked or recorded, and the directory need not exist.
    var isKept: Bool = true
    /// The parts that the operator has given up without a file.
    var givenUp: Set<String> = []

    init(_ layout: DataLayout, of settings: DataSettings) {
        self.init(layout, in: settings.directory)
        isKept = !settings.usesPostgresEngines
    }

    init(_ layout: DataLayout, in data: URL) {
        self.layout = layout
        directory = DiskFolder(path: data.path)
        record = Installation(directory: directory.path, advice: layout.restoreAdvice)
    }

    /// The record for a database without which the others are useless.
    private var inseparable: Installation {
        Installation(directory: directory.path, advice: layout.restoreAdvice, wayOut: .newDirectory)
    }

    /// Returns the path of the file by which an operator gives up the part called `name`.
    func signal(for name: String) -> String { directory.file(Installation.signal(for: name)) }

    func isGivenUp(_ name: String) -> Bool { givenUp.contains(name) || directory.has(Installation.signal(for: name)) }

    /// Removes the file by which a part was given up, which a record that is kept does by itself.
    func consumeSignal(for name: String) { try? directory.remove(Installation.signal(for: name)) }

    /// Checks that a database is the one that this directory has known, and no older copy of it.
    ///
    /// - Throws: `InstallationError`, `AppError`, `SQLError`.
    func check(_ stored: StoredDatabase) async throws {
        guard isKept else { return }
        let record = stored.shard == 1 ? record : inseparable
        for attempt in 1...Self.maxInspections {
            let mark = try await stored.readMark()
            let parts = [Installation.Part.inspected(stored.fileName, at: stored.description, mark: mark)]
            do {
                try record.check(parts)
                break
            } catch is InstallationError where attempt < Self.maxInspections {
                continue
            }
        }
        if try await stored.isVacant() {
            try await checkMayBeNew(stored.schema, at: stored.location, called: stored.description)
        }
    }

    /// Checks the further shards before they are merged, after which an older copy could no longer be noticed.
    func checkShards(of first: StoredDatabase) async throws {
        guard let shards = try await first.shards(), shards.isComplete else { return }
        for number in stride(from: 2, through: shards.count, by: 1) {
            let shard = try await first.openShard(number, acceptsMerged: true)
            defer { shard.close() }
            do { try await check(shard) } catch { if try await !shard.isMerged() { throw error } }
        }
    }

    /// Checks all that the directory has recorded, before the data is copied.
    func checkAll(_ databases: DatabaseSet) async throws {
        guard isKept else { return }
        try record.checkAll()
        for stored in databases.all { try await check(stored) }
        try record.check(
            databases.absent.map { .inspected($0.fileName(), at: "the database \($0.fileName())", mark: nil) })
    }

    /// Checks that a database that is missing or empty has never had data.
    ///
    /// The witness tables count too, since a directory may have no record yet, or may last no longer than its container.
    func checkMayBeNew(_ schema: DatabaseSchema, at location: DataLocation, called description: String) async throws {
        try record.check([.inspected(schema.fileName(), at: description, mark: nil)])
        guard !isGivenUp(schema.fileName()) else { return }
        guard schema.isRequired else { return try checkIsNotRenamed(schema) }
        for witness in layout.schemas where witness.name != schema.name {
            guard let table = witness.witnessTable, try await hasRows(in: table, of: witness, at: location) else {
                continue
            }
            throw AppError(
                "\(description) is missing or empty, although \(witness.name) has rows in \(table): \(layout.restoreAdvice); "
                    + "or, to start afresh without it, create the empty file \(signal(for: schema.fileName()))")
        }
    }

    /// Accepts the database as it is if the operator has given the recorded one up.
    func adoptIfGivenUp(_ stored: StoredDatabase) async throws {
        guard isGivenUp(stored.fileName) else { return }
        let identity = try record.read()?.entries[stored.fileName]?.identity
        try await stored.database.transaction { try stored.mark.succeed(identity, $0) }
    }

    /// Advances the generation of each database, and records it once it is committed.
    func advance(_ databases: [ComponentDatabase]) async throws {
        guard isKept else { return databases.map(\.name).forEach(consumeSignal) }
        var parts: [Installation.Part] = []
        var failure: (any Error)?
        for database in databases {
            do {
                let mark = try await database.advanceMark()
                let part = Installation.Part.inspected(database.name, mark: mark)
                if database.isControl { try inseparable.add([part]) } else { parts.append(part) }
            } catch {
                failure = error
            }
        }
        if !parts.isEmpty { try record.add(parts) }
        if let failure { throw failure }
    }

    /// Returns the service that checks files for damage and records their generations.
    func maintenance(of databases: [ComponentDatabase], logger: Logger) -> PeriodicWork {
        PeriodicWork(name: "checking the databases", pause: { Self.interval }, logger: logger) {
            for database in databases { try await database.verifyIfNeeded() }
            var due: [ComponentDatabase] = []
            // On PostgreSQL, a failover to a standby that lags slightly must not keep the application from starting.
            for database in databases where database.isFile {
                if await !database.leavesMarkToOthers() { due.append(database) }
            }
            try await advance(due)
        }
    }

    /// A new database beside one without a component suggests that a type was renamed, and would start empty.
    private func checkIsNotRenamed(_ schema: DatabaseSchema) throws {
        let orphan = try record.read()?.entries.keys.sorted().first { file in
            file.hasSuffix(".db")
                && !(layout.schemas + [layout.controlSchema]).contains {
                    file == $0.fileName() || file.hasPrefix("\($0.name)-")
                }
        }
        guard let name = orphan?.dropLast(".db".count) else { return }
        throw AppError(
            "\(schema.name) has no data, and the data of \(name) has no component; if it was renamed, set its `name` to "
                + "\"\(name)\"; or, to start \(schema.name) empty, create the empty file \(signal(for: schema.fileName()))"
        )
    }

    private func hasRows(in table: String, of schema: DatabaseSchema, at location: DataLocation) async throws -> Bool {
        do {
            guard let stored = try await StoredDatabase.existing(schema, of: layout, at: location) else { return false }
            defer { stored.close() }
            return try await stored.database.read { connection in
                try stored.tables(connection).contains(table)
                    && connection.queryOne("SELECT 1 FROM \(quoted: table) LIMIT 1") != nil
            }
        } catch let error as SQLError where error.code == .permissionDenied {
            // Each component may have a database user of its own.
            return false
        }
    }
}
