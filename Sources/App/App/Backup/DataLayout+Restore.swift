import ApusStorage
import Foundation

extension DataLayout {
    static let occupiedAdvice: String = "restore to an empty location"

    /// Restores a backup of this, an earlier or a compatible later version, and never overwrites data. Call it again after an interruption.
    ///
    /// - Parameters:
    ///   - path: the directory that `backup` wrote.
    ///   - partitions: the locations of partitions, by their numbers from 2. All others are restored beside the first.
    ///   - report: receives lines for the operator, which include everything that was left out.
    /// - Throws: `AppError`, `SQLError`, or an error about a file.
    public func restore(
        _ settings: DataSettings, from path: String, partitions: [Int: DataLocation] = [:], report: (String) -> Void
    ) async throws {
        var scratch: URL = settings.directory
        do { try DataDirectory(self, at: scratch) } catch  where settings.usesPostgresEngines {
            scratch = FileManager.default.temporaryDirectory
        }
        let unpacked = scratch.appending(path: "restore-\(UUID().uuidString)", directoryHint: .isDirectory)
        defer { try? FileManager.default.removeItem(at: unpacked) }
        let backup = try BackupDirectory(url: URL(filePath: path, directoryHint: .isDirectory)).unpack(
            self, into: unpacked)
        let sources = try await DatabaseSet(self, startingAt: .directory(unpacked))
        defer { sources.close() }
        let further: [Int] = sources.partitions?.catalog.members.dropFirst().map(\.number) ?? []
        if let number = partitions.keys.sorted().first(where: { !further.contains($0) }) {
            throw AppError.invalid(
                number == 1
                    ? "--partition: \(terms.dataSetting) or \(terms.databaseSetting) is the location of partition 1"
                    : "--partition: the backup has no partition \(number)")
        }
        let elsewhere = partitions.filter { $0.value.description != settings.location.description }
        let notes: [String] = further.compactMap { number in
            elsewhere[number].map { "Partition \(number) is in \($0)." }
        }
        var copies: [TableCopy] = []
        for source in sources.all {
            let saved: SchemaObjectCopy? = try SchemaObjectCopy(savedBeside: source, in: unpacked)
            copies.append(try await TableCopy(of: source, in: source.database, objects: saved))
        }
        // A catalog that is left at the target would connect the restored data to other partitions.
        let lacksCatalog = sources.partitions == nil && !partitionedSchemas.isEmpty
        for schema in sources.absent + (lacksCatalog ? [controlSchema] : []) {
            guard let newer = try await StoredDatabase.existing(schema, of: self, at: settings.location) else {
                continue
            }
            newer.close()
            throw newer.occupiedError(advice: Self.occupiedAdvice)
        }
        for case .directory(let url) in elsewhere.values { try DataDirectory(self, at: url, setting: "--partition") }
        let targets = try await DatabaseSet(like: sources, at: settings.location, elsewhere: elsewhere)
        defer { targets.close() }
        // An interrupted restore continues only with the same locations, which its catalog may have already.
        let (residence, vacant) = try await plan(backup + notes.joined(), for: targets)
        let engines = EngineMove(self, at: settings.location, like: settings)
        if vacant.count == targets.all.count, try await engines.withEngines({ _ in true }) != nil {
            throw AppError("the schema \(enginesSchema) has events and settings; drop it, or \(Self.occupiedAdvice)")
        }
        let placement = PartitionPlacement(identity: residence.identity, locations: elsewhere)
        let keepsEvents: Bool = hasIndependentLogs(in: settings)
        try restoreFiles(of: sources, from: unpacked, settings, keepsEvents: keepsEvents)

        var rows = 0
        for (copy, target) in zip(copies, targets.all) where vacant.contains(target.fileName) {
            let key: [UInt8]? = target.schema.hasKey ? try KeyFile(target.schema, of: self, with: settings).read() : nil
            rows += try await DatabaseRestore(
                target: target, copy: copy, key: key, placement: placement, residence: residence
            ).run(report: report)
        }
        try await engines.withEngines(creates: settings.usesPostgresEngines) { engines in
            let saved = LocalEngines(layout: self, directory: unpacked, logger: .silent)
            for part in [DataDirectory.registry] + saved.logs { try await saved.carry(part, into: engines) }
        }
        for target in targets.all { try await target.activate(residence) }
        report("\(rows) rows were restored to \(targets.all.first?.location ?? settings.location) and verified.")
        if keepsEvents { report("The events in \(settings.directory.path) were kept in the place of the backup's.") }
        notes.forEach(report)
        try await sources.omissions().forEach(report)
    }

    /// Returns the residence of this restore, or of an interrupted one of the same backup, and the databases still to fill.
    private func plan(_ backup: String, for targets: DatabaseSet) async throws -> (Residence, vacant: Set<String>) {
        var vacant: Set<String> = []
        var taken: [(target: StoredDatabase, residence: Residence?)] = []
        for target in targets.all {
            let (isVacant, residence) = try await target.database.read {
                (try target.isVacant($0), try target.residence($0))
            }
            if isVacant || residence?.remainingRestore != nil { vacant.insert(target.fileName) }
            if !isVacant { taken.append((target, residence)) }
        }
        let residence =
            taken.compactMap(\.residence).first { $0.state == .restoring && $0.move == backup }
            ?? Residence(identity: UUID().uuidString, state: .restoring, move: backup)
        if let other = taken.first(where: { $0.residence?.identity != residence.identity }) {
            throw other.target.occupiedError(advice: Self.occupiedAdvice)
        }
        return (residence, vacant)
    }

    /// Returns whether processes have used message logs in the directory, and only for components without a database.
    ///
    /// A restore undoes no effect of their events, and older logs would only repeat some and lack others.
    private func hasIndependentLogs(in settings: DataSettings) -> Bool {
        let logs: [String] = settings.usesPostgresEngines ? [] : EventLog.instanceIDs(in: settings.directory)
        return !logs.isEmpty
            && logs.allSatisfy { id in
                !schemas.contains { id.hasPrefix("\($0.name)-") }
                    && DiskFolder(path: EventLog.url(of: id, in: settings.directory).path).has(Installation.markerName)
            }
    }

    private func restoreFiles(of sources: DatabaseSet, from unpacked: URL, _ settings: DataSettings, keepsEvents: Bool)
        throws
    {
        // A newer log has acknowledged events whose effects the restored databases lack.
        let logs = settings.directory.appending(path: DataDirectory.messages)
        for name in try DirectoryMirror.files(in: logs) where !keepsEvents {
            let saved = try? Data(contentsOf: unpacked.appending(path: "\(DataDirectory.messages)/\(name)"))
            guard try saved == Data(contentsOf: logs.appending(path: name)) else {
                throw AppError("\(logs.path) has other events than the backup; remove it, or \(directoryAdvice)")
            }
        }
        var directories: [String] = keepsEvents ? [] : [DataDirectory.messages]
        for schema in sources.all.map(\.schema) where schema.hasKey {
            try KeyFile(schema, of: self, with: settings).restore(from: KeyFile(schema, of: self, in: unpacked))
        }
        try copyBackupFiles(from: unpacked, to: settings.directory)
        if try DirectoryMirror.files(in: settings.directory.appending(path: DataDirectory.registry)).isEmpty {
            directories.append(DataDirectory.registry)
        }
        guard access(settings.directory.path, W_OK) == 0 else { return }
        for name in directories where !settings.usesPostgresEngines {
            var mirror = DirectoryMirror(name, from: unpacked, to: settings.directory)
            try mirror.synchronize()
        }
        if settings.database == nil { try ServerNote(.database, of: self, in: settings.directory).remove() }
        // The directory may have had other data before. The next start records what is restored.
        let known = DataRecord(self, in: settings.directory)
        try known.forgetPartitions(except: [])
        let record = known.record
        let replaced: [String] =
            try record.read()?.entries.keys.filter { directories.contains(String($0.prefix { $0 != "/" })) } ?? []
        try record.forget(
            replaced + sources.all.map(\.fileName) + sources.absent.map { $0.fileName() } + [DataDirectory.registry])
    }
}
