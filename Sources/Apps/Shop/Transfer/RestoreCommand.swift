import ApusSQL
import ApusStorage
import ArgumentParser
import Foundation

struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore a backup to an empty data folder or PostgreSQL database.",
        discussion: """
            Never overwrites the data of a shop. The keys and settings go to the data folder. Orders that were open in \
            the backup continue at the next start, and all sessions end. If a restore is interrupted, run it again.

            Exit status: 0 if all is restored; 1 if not (one line says why); 64 for an invalid flag.
            """)

    @Option(help: ArgumentHelp("The folder that `shop backup` wrote.", valueName: "folder"))
    var from: String

    @OptionGroup var target: DataOptions

    func run() async throws {
        let settings = try target.settings()
        try await reportingFailure {
            try ShopFolder.prepare(settings.data)
            let unpacked = settings.data.appending(path: "restore-\(UUID().uuidString)", directoryHint: .isDirectory)
            defer { try? FileManager.default.removeItem(at: unpacked) }
            let backup = try BackupFolder(url: URL(filePath: from, directoryHint: .isDirectory)).unpack(into: unpacked)
            let orders = try await DataSite(.order, at: .folder(unpacked), for: .maintenance)
            defer { orders.close() }
            let targets = try await ShopSites(
                creatingAt: settings.location, orderShards: orders.shardPlan()?.count ?? 1)
            defer { targets.close() }
            let (residence, vacant) = try await plan(backup, for: targets)
            try restoreFiles(from: unpacked, settings)
            // The folder may have had other data before; its next start records what is restored.
            try ShopInstallation(in: settings.data).record.forget(targets.all.map(\.fileName) + [BackupFolder.registry])
            var rows = 0
            for site in vacant { rows += try await fill(site, from: unpacked, as: residence) }
            for site in targets.all { try await site.activate(residence) }
            print("\(rows) rows were restored to \(targets.all[0].location) and verified.")
        }
    }

    /// Continues an interrupted restore of the same backup.
    private func plan(_ backup: String, for targets: ShopSites) async throws -> (Residence, vacant: [DataSite]) {
        var (vacant, taken): ([DataSite], [(site: DataSite, residence: Residence?)]) = ([], [])
        for site in targets.all {
            let (isVacant, residence) = try await site.database.read { (try site.isVacant($0), try site.residence($0)) }
            if isVacant { vacant.append(site) } else { taken.append((site, residence)) }
        }
        let residence =
            taken.compactMap(\.residence).first { $0.state == .restoring && $0.move == backup }
            ?? Residence(identity: UUID().uuidString, state: .restoring, move: backup)
        if let other = taken.first(where: { $0.residence?.identity != residence.identity }) {
            throw occupied(other.site)
        }
        return (residence, vacant)
    }

    private func restoreFiles(from unpacked: URL, _ settings: RunSettings) throws {
        for part in ShopPart.stored where part.hasKey {
            let key = try KeyFile(of: part, in: unpacked).read(matching: nil)
            let file = KeyFile(of: part, in: settings.keyFolder)
            guard try file.readOrCreate(key) == key else {
                throw DataFailure("\(file.path) is the key of another shop; choose another folder")
            }
        }
        if try BackupFolder.registryFiles(in: settings.data).isEmpty {
            try BackupFolder.copyRegistry(from: unpacked, to: settings.data)
        }
    }

    private func fill(_ site: DataSite, from unpacked: URL, as residence: Residence) async throws -> Int {
        let source = try await DataSite(site.part, shard: site.shard, at: .folder(unpacked), for: .maintenance)
        defer { source.close() }
        try await source.migrate()
        try await source.database.transaction { connection in
            try DatabaseMark.succeed(nil, connection)
            if site.part == .auth { try AuthStore.endAllSessions(connection) }
        }
        let copy = try await TableCopy(of: site.part, in: source.database)
        let key = try KeyFile(of: site.part, in: unpacked).read()
        let target = try await HeldTransaction.begin(at: site, writes: true)
        defer { target.rollBack() }
        guard try await target.read({ try site.isVacant($0) }) else { throw occupied(site) }
        let rows = try await copy.run(from: source.database, to: target)
        try await target.transaction { connection in
            if let key { _ = try site.keyDigest(orRecord: KeyFile.digest(key), connection) }
            try site.park(copy.tableNames, as: residence, connection)
        }
        try await target.commit()
        return rows
    }

    private func occupied(_ site: DataSite) -> DataFailure {
        DataFailure("\(site) already has the data of a shop; restore to an empty place")
    }
}
