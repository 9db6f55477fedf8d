import ApusApp
import ArgumentParser

struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore a backup to an empty data directory or PostgreSQL database.",
        discussion: """
            Never overwrites the data of a shop. The keys and settings go to the data directory. Orders that were open in \
            the backup continue at the next start, and all sessions end. If a restore is interrupted, run it again.

            All partitions are restored to the same location, unless --partition names another.

            Exit status: 0 if all is restored; 1 if not (one line says why); 64 for an invalid flag.
            """)

    @Option(help: ArgumentHelp("The directory that `shop backup` wrote.", valueName: "directory"))
    var from: String

    @OptionGroup var target: DataOptions
    @OptionGroup var options: RestoreOptions

    func run() async throws {
        let settings = try target.settings().dataSettings
        try await reportingFailure {
            try await DataLayout.shop.restore(
                settings, from: from, partitions: options.locations(), report: ClusterProcess.write)
        }
    }
}
