import Foundation

extension DataLayout {
    /// Copies the databases, keys and events as of one moment, and the settings. The application may be running.
    ///
    /// - Parameters:
    ///   - path: a new or empty directory, in which the backup appears complete or not at all.
    ///   - report: receives lines for the operator, which include everything that was left out.
    /// - Throws: `AppError`, `SQLError`, or an error about a file.
    public func backup(_ settings: DataSettings, to path: String, report: (String) -> Void) async throws {
        guard case .directory(let given) = try DataLocation(path, from: "--to") else {
            throw AppError.invalid("--to: a backup is a \(terms.directory)")
        }
        let destination = given.absoluteURL.standardized
        let files = FileManager.default
        guard
            !files.fileExists(atPath: destination.path)
                || (try? files.contentsOfDirectory(atPath: destination.path)) == []
        else {
            throw AppError("--to: \(destination.path) already exists")
        }
        try await DatabaseSet.reading(self, startingAt: settings.location) {
            try await backup($0, settings, to: destination, report: report)
        }
    }

    private func backup(_ sources: DatabaseSet, _ settings: DataSettings, to destination: URL, report: (String) -> Void)
        async throws
    {
        if settings.database == nil, !sources.all.contains(where: \.isOnServer) {
            try ServerNote(.database, of: self, in: settings.directory).checkIsAbsent()
        }
        try await DataRecord(self, of: settings).checkAll(sources)
        var notes = try await sources.omissions()

        let draft = URL(filePath: "\(destination.path).partial-\(UUID().uuidString)", directoryHint: .isDirectory)
        defer { try? FileManager.default.removeItem(at: draft) }
        try DataDirectory(self, at: draft, setting: "--to")
        for source in sources.all where source.schema.hasKey {
            let digest = try await source.database.read { try source.keyDigest($0) }
            let copy: KeyFile = KeyFile(source.schema, of: self, in: draft)
            notes += try KeyFile(source.schema, of: self, with: settings).save(matching: digest, as: copy)
        }
        let placement = PartitionPlacement(identity: UUID().uuidString)
        var rows = 0
        let engines: StoredDatabase? = try await openEngines(of: sources, settings)
        defer { engines?.close() }
        // A read-only directory keeps its logs and its store after they were carried into PostgreSQL.
        let hasFiles: Bool = engines == nil || access(settings.directory.path, W_OK) == 0
        let copyMessages: (() throws -> Void)? =
            hasFiles ? try beginCopyingMessages(from: settings.directory, to: draft) : nil
        var registry = DirectoryMirror(DataDirectory.registry, from: settings.directory, to: draft)
        try await sources.adding(engines).readSnapshots(whileLocked: copyMessages) { source, snapshot in
            guard source === engines else {
                rows += try await copy(source, in: snapshot, to: draft, placement, notes: &notes)
                return
            }
            if hasFiles { try registry.synchronize() }
            try await EngineMove(self, at: source.location, like: settings).withEngines {
                try await LocalEngines(layout: self, directory: draft, logger: .silent).add($0, from: snapshot)
            }
        }
        if engines == nil { try registry.synchronize() }
        try copyBackupFiles(from: settings.directory, to: draft)
        try BackupDirectory(url: draft).seal(as: destination)

        report("\(rows) rows were copied to \(destination.path) and verified.")
        notes.forEach(report)
        if try DirectoryMirror.files(in: destination.appending(path: DataDirectory.registry)).isEmpty {
            report(
                "Settings are not included: \(settings.directory.path) has no registry. For a control plane, use `apus ctl snapshot save`."
            )
        }
        if engines != nil {
            report("The events in PostgreSQL are included, but none that wait in RabbitMQ.")
        } else {
            report("Events that wait in RabbitMQ or in another data directory are not included.")
        }
    }

    /// Opens the schema of the store and the broker, if the data has them on PostgreSQL.
    private func openEngines(of sources: DatabaseSet, _ settings: DataSettings) async throws -> StoredDatabase? {
        for location in [settings.location] + sources.all.prefix(1).map(\.location) {
            guard let server = try await EngineMove(self, at: location, like: settings).server() else { continue }
            return try await StoredDatabase(DatabaseSchema("_apus", migrations: []), of: self, at: server)
        }
        return nil
    }

    func copyBackupFiles(from source: URL, to target: URL) throws {
        let names: [String] = try backupFiles.flatMap { name -> [String] in
            guard name.hasSuffix("/") else { return [name] }
            return try DirectoryMirror.files(in: source.appending(path: name)).map { name + $0 }
        }
        for name in names where FileManager.default.fileExists(atPath: source.appending(path: name).path) {
            guard BackupDirectory.canList(URL(filePath: name).lastPathComponent) else {
                throw AppError("the name of \(name) has other characters than letters, digits and _ - .; rename it")
            }
            let bytes: Data = try Data(contentsOf: source.appending(path: name))
            let copy: URL = target.appending(path: name)
            // An interrupted restore may have left an empty file.
            if let present = try? Data(contentsOf: copy), !present.isEmpty, present != bytes {
                throw AppError("\(copy.path) differs from the backup; remove it, or \(directoryAdvice)")
            }
            try DirectoryMirror.write(bytes, to: copy)
        }
    }

    /// Copies the bulk of the message logs, and returns the step that completes the copy, or nil if there are none.
    ///
    /// That step must run while no database accepts writes. Each event is then in an outbox, pending in a log, or in an inbox.
    private func beginCopyingMessages(from directory: URL, to draft: URL) throws -> (() throws -> Void)? {
        guard try !DirectoryMirror.files(in: directory.appending(path: DataDirectory.messages)).isEmpty
        else { return nil }
        var mirror = DirectoryMirror(DataDirectory.messages, from: directory, to: draft)
        // This pass only shortens the pause. The final step reports any error that lasts.
        _ = try? mirror.copyChanges()
        return { try mirror.synchronize() }
    }

    private func copy(
        _ source: StoredDatabase, in snapshot: any SQLDatabase, to draft: URL, _ placement: PartitionPlacement,
        notes: inout [String]
    )
        async throws -> Int
    {
        let copy = try await TableCopy(of: source, in: snapshot)
        let file = try await source.counterpart(at: .directory(draft))
        defer { file.close() }
        func write(_ fill: (HeldTransaction) async throws -> Int) async throws -> Int {
            try await HeldTransaction.write(to: file) { transaction in
                let rows = try await fill(transaction)
                try await transaction.transaction { try placement.apply(to: file, $0) }
                return rows
            }
        }
        if source.isOnServer { try copy.objects.save(beside: file, in: draft) }
        func restrict(because reason: String) {
            notes.append("\(source.schema.storedName) can be restored only to PostgreSQL (\(reason)).")
        }
        do {
            return try await write { transaction in
                _ = try await copy.createSchema(of: file, in: transaction)
                let rows: Int = try await copy.fill(file, in: transaction)
                do {
                    let omitted: [String] = try await transaction.transaction { try copy.objects.apply(to: file, $0) }
                        .notes
                    // The saved description has those of PostgreSQL.
                    if !source.isOnServer { notes += omitted }
                } catch let error as AppError where source.isOnServer {
                    restrict(because: error.description)
                }
                return rows
            }
        } catch {
            let failure = error as? SQLError
            // Only a schema or value that SQLite rejects is a reason. An error from the source has failed its transaction too.
            guard source.isOnServer, failure?.isAboutStatement ?? (error is AppError),
                (try? await snapshot.query("SELECT 1")) != nil
            else { throw error }
            restrict(because: failure?.message ?? "\(error)")
            return try await write { try await copy.archive(to: file, in: $0) }
        }
    }
}
