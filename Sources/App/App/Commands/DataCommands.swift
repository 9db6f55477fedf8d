import ApusText
import ArgumentParser

struct BackupCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "backup", abstract: "Copy all databases as of one moment, also while the application runs.")
    }

    @Option(help: ArgumentHelp("A new or empty directory.", valueName: "directory")) var to: String

    func run() async throws {
        try await A.layout.backup(AppEnvironment(for: A.self).data, to: to) { StandardStream.output.print($0) }
    }
}

struct RestoreCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Restore a backup to an empty data directory or PostgreSQL database.")
    }

    @Option(help: ArgumentHelp("The directory that `backup` wrote.", valueName: "directory")) var from: String
    @OptionGroup var options: RestoreOptions

    func run() async throws {
        try await A.layout.restore(AppEnvironment(for: A.self).data, from: from, partitions: options.locations()) {
            StandardStream.output.print($0)
        }
    }
}

struct MoveCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "move", abstract: "Move the databases to PostgreSQL or back, also while the application runs.")
    }

    @Option(help: ArgumentHelp("A data directory, or a postgres:// URL.", valueName: "location")) var from: String
    @Option(help: ArgumentHelp("An empty location, or one that this data has left.", valueName: "location")) var to:
        String

    func run() async throws {
        let data: DataSettings = try AppEnvironment(for: A.self).data
        try await A.layout.move(
            from: DataLocation(from, from: "--from"), to: DataLocation(to, from: "--to"), keys: data.keys,
            engines: data.prefersPostgresEngines ? data : nil
        ) { StandardStream.output.print($0) }
    }
}
