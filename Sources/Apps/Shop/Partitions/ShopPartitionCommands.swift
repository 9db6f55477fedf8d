import ApusApp
import ArgumentParser

struct ReshardCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "reshard",
        abstract: "Add or remove partitions while the shop runs, or cancel that.",
        discussion: """
            The shop must have been started with --partitioned. Its processes move the buyers, and this command prints \
            their progress. If it is interrupted, they continue; run it without --add, --remove and --to to resume. \
            --cancel ends a resharding where it is, also if a new server is lost.

            Exit status: 0 if all buyers have moved, or the cancellation is complete; 1 if not (one line says why); 64 for an invalid flag.
            """)

    @OptionGroup var change: ReshardOptions
    @OptionGroup var source: DataOptions

    func run() async throws {
        let settings: DataSettings = try source.settings().dataSettings
        try await reportingFailure { try await DataLayout.shop.reshard(settings, change, report: ClusterProcess.write) }
    }
}

struct PartitionsCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "partitions", abstract: "List the partitions with their owners, or change the address of one.")

    @OptionGroup var change: PartitionsOptions
    @OptionGroup var source: DataOptions

    func run() async throws {
        let settings: DataSettings = try source.settings().dataSettings
        try await reportingFailure {
            let locations: [Int: DataLocation] = try change.locations()
            try await DataLayout.shop.setPartitionLocations(settings, to: locations, report: ClusterProcess.write)
            if locations.isEmpty { ClusterProcess.write(try await DataLayout.shop.describePartitions(settings)) }
        }
    }
}
