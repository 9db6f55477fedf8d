import ApusApp
import ArgumentParser

struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Copy all data of a shop as of one moment, also while it runs.",
        discussion: """
            Writes a new directory with the rows of all services and partitions, the keys, and the settings of the data \
            directory's registry. It appears complete or not at all, and can be restored to files or to PostgreSQL. Keep it secret.

            Mails and messages that have left the outbox are not included. For a control plane, use \
            `apus ctl snapshot save`.

            Exit status: 0 if the backup is complete; 1 if there is none (one line says why); 64 for an invalid flag.
            """)

    @Option(help: ArgumentHelp("The directory of the backup; it must be new or empty.", valueName: "directory"))
    var to: String

    @OptionGroup var source: DataOptions

    func run() async throws {
        let settings = try source.settings().dataSettings
        try await reportingFailure { try await DataLayout.shop.backup(settings, to: to, report: ClusterProcess.write) }
    }
}
