import ApusSQL
import ArgumentParser
import Foundation

struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Copy all data of a shop as of one moment, also while it runs.",
        discussion: """
            Writes a new folder with the rows of all services, the keys, and the settings of the data folder's registry. \
            It appears complete or not at all, and can be restored to files or to PostgreSQL. Keep it secret.

            Mails and messages that have left the outbox are not included. For a control plane, use \
            `apus ctl snapshot save`.

            Exit status: 0 if the backup is complete; 1 if there is none (one line says why); 64 for an invalid flag.
            """)

    @Option(help: ArgumentHelp("The folder of the backup; it must be new or empty.", valueName: "folder"))
    var to: String

    @OptionGroup var source: DataOptions

    func run() async throws {
        let settings = try source.settings()
        guard case .folder(let given) = try DataLocation(to, from: "--to") else {
            throw ValidationError("--to: a backup is a folder")
        }
        let (destination, files) = (given.absoluteURL.standardized, FileManager.default)
        try await reportingFailure {
            guard
                !files.fileExists(atPath: destination.path)
                    || (try? files.contentsOfDirectory(atPath: destination.path)) == []
            else {
                throw DataFailure("--to: \(destination.path) already exists")
            }
            let draft = URL(filePath: "\(destination.path).partial-\(UUID().uuidString)", directoryHint: .isDirectory)
            defer { try? files.removeItem(at: draft) }
            let rows = try await copy(settings, to: draft)
            try BackupFolder.copyRegistry(from: settings.data, to: draft)
            try BackupFolder(url: draft).seal(as: destination)
            print("\(rows) rows were copied to \(destination.path) and verified.")
            if try BackupFolder.registryFiles(in: destination).isEmpty {
                print(
                    "Settings are not included: \(settings.data.path) has no registry. For a control plane, use `apus ctl snapshot save`."
                )
            }
        }
    }

    private func copy(_ settings: RunSettings, to draft: URL) async throws -> Int {
        let sources = try await ShopSites(startingAt: settings.location)
        defer { sources.close() }
        try await ShopInstallation(in: settings.data).checkAll(sources)
        try ShopFolder.prepare(draft, flag: "--to")
        for site in sources.all where site.part.hasKey {
            let digest = try await site.database.read { try site.keyDigest($0) }
            try KeyFile(of: site.part, in: draft).readOrCreate(
                KeyFile(of: site.part, in: settings.keyFolder).read(matching: digest))
        }
        var rows = 0
        try await sources.atOneMoment { source, snapshot in
            let file = try await DataSite(
                source.part, shard: source.shard, at: .folder(draft), for: .maintenance, creates: true)
            defer { file.close() }
            let target = try await HeldTransaction.begin(at: file, writes: true)
            defer { target.rollBack() }
            rows += try await TableCopy(of: source.part, in: snapshot).run(from: snapshot, to: target)
            try await target.commit()
        }
        return rows
    }
}
