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

    @OptionGroup var options: PartitionsOptions

    func run() async throws {
        let layout: DataLayout = try A.partitionedLayout()
        let settings: DataSettings = try AppEnvironment(for: A.self).data
        try await layout.setPartitionLocations(settings, to: options.locations()) { print($0) }
        if options.setLocation.isEmpty { print(try await layout.describePartitions(settings)) }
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
