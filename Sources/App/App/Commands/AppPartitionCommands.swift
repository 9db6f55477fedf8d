import ApusText
import ArgumentParser

struct AppReshardCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "reshard", abstract: "Add or remove partitions, while the application runs.")
    }

    @OptionGroup var options: ReshardOptions

    func run() async throws {
        try await A.partitionedLayout().reshard(AppEnvironment(of: A.name).data, options) {
            StandardStream.output.print($0)
        }
    }
}

struct AppPartitionsCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "partitions", abstract: "List the partitions, with their slots and locations.")
    }

    func run() async throws {
        print(try await A.partitionedLayout().describePartitions(AppEnvironment(of: A.name).data))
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
