package import ArgumentParser

/// The flags of the `reshard` command. Without any, it follows the resharding that is in progress.
package struct ReshardOptions: ParsableArguments, Sendable {
    /// The locations of new partitions. One that already has a partition is skipped.
    @Option(help: ArgumentHelp("Add a partition at a postgres:// URL or in a directory.", valueName: "location"))
    package var add: [String] = []

    /// The numbers of the partitions to remove, from 2. One that was already removed is skipped.
    @Option(help: ArgumentHelp("Move the keys of a partition to the others, and remove it.", valueName: "number"))
    package var remove: [Int] = []

    /// The total number of partitions, from 1 to 64. It excludes `add` and `remove`.
    @Option(
        help: ArgumentHelp(
            "Change the number of partitions, by adding some beside the first or removing the newest.",
            valueName: "count"))
    package var to: Int?

    /// Whether to cancel the resharding in progress. It excludes `add`, `remove` and `to`.
    @Flag(help: "Cancel the resharding in progress. Slots that have switched stay where they are.")
    package var cancel: Bool = false

    /// Whether to go on without writes that were lost. It excludes `add`, `remove` and `to`.
    @Flag(
        help: ArgumentHelp(
            "Serve the slots that were stopped after a failover, with the rows that remain.",
            discussion: "With --cancel: give up an unreachable new partition, and the writes that it has taken."))
    package var acceptLoss: Bool = false

    /// Whether to forget the standbys that were connected earlier, and are not now. It goes with any other flag.
    @Flag(help: "Stop waiting for PostgreSQL standbys that are disconnected, and that will never be promoted.")
    package var forgetStandbys: Bool = false

    /// Creates the options for the argument parser. Use them as an `@OptionGroup`.
    package init() {}

    /// Throws `ValidationError` for a number that is out of range, or flags that exclude each other.
    package func validate() throws {
        guard remove.allSatisfy({ $0 > 1 }) else {
            throw ValidationError("--remove: give a number from 2; partition 1 has the catalog, and cannot be removed")
        }
        guard !cancel && !acceptLoss || add.isEmpty && remove.isEmpty && to == nil else {
            throw ValidationError("--cancel and --accept-loss cannot be combined with --add, --remove or --to")
        }
        guard let to else { return }
        guard add.isEmpty, remove.isEmpty else {
            throw ValidationError("--to cannot be combined with --add or --remove")
        }
        guard (1...PartitionCatalog.maxPartitions).contains(to) else {
            throw ValidationError("--to: the number of partitions must be from 1 to \(PartitionCatalog.maxPartitions)")
        }
    }
}
