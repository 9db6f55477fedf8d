public import ApusPlacement
import ApusPrimitives

/// Keeps a key in its partition, until `end` is called or the pass is released.
public final class PartitionPass: Sendable {
    private let partition: Locked<Partition?>
    private let slot: Int

    init(of partition: Partition, slot: Int) {
        self.partition = Locked(partition)
        self.slot = slot
    }

    deinit { end() }

    /// Lets the key move. Further calls do nothing.
    public func end() { partition.withLock { $0.take() }?.leave(slot) }
}

/// The error for work on a key that another partition has. Nothing was done.
public struct WrongPartition: Error, Equatable {
    /// The route on which to forward the work.
    public let route: PartitionRoute
}
