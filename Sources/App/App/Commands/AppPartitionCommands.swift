import ApusText
import ArgumentParser

struct AppReshardCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "reshard", abstract: "Add or remove partitions while the application runs, or cancel that.")
    }

    @OptionGroup var options: ReshardOptions

    func run() async throws {
        try await A.partitionedLayout().reshard(AppEnvironment(for: A.self).data, options) {
            StandardStream.output.print($0)
        }
    }
}

struct AppPartitionsCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "partitions", abstract: "List the partitions with their owners, or change the address of one.")
    }

    // All following words are taken, because the parser's error for a stray URL would quote its password.
    @Option(
        parsing: .upToNextOption,
        help: ArgumentHelp(
            "Change the address or the password of a partition; may be repeated.",
            discussion: "The postgres:// URL or directory must already have the partition's data. A password is stored "
                + "only if the URL has it; see its parameters passfile and password_env.",
            valueName: "number=location"))
    var setLocation: [String] = []

    func run() async throws {
        let layout: DataLayout = try A.partitionedLayout()
        let settings: DataSettings = try AppEnvironment(for: A.self).data
        let locations: [Int: DataLocation] = try DataLocation.byPartition(setLocation, from: "--set-location")
        try await layout.setPartitionLocations(settings, to: locations) { print($0) }
        if setLocation.isEmpty { print(try await layout.describePartitions(settings)) }
    }
}

extension App {
    fileprivate static func partitionedLayout() throws -> DataLayout {
        guard !layout.partitionedSchemas.isEmpty else {
            throw AppError("no component is partitioned; declare `static let partitionKey: PartitionKey?` in one")
        }
        return layout
    }
}
