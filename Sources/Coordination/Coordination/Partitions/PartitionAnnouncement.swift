import ApusChannels
import ApusPrimitives

/// A partition that this process owns, shared by its hosts and clients.
///
/// The hosts register with its label. The clients find these hosts through it, so they do not depend on the registry.
public final class PartitionAnnouncement: Sendable {
    /// The state of the partition's host for one service.
    package enum Host: Sendable {
        case starting
        /// The host's single instance, as an array that calls can use without an allocation.
        case serving([ServiceInstance])
        case stopped
    }

    /// The number of the partition, from 1.
    public let number: Int
    /// The epoch of this owner, which is higher than those of all earlier ones.
    public let epoch: Int64
    private let slots: Locked<Set<Int>>
    private let hosts: Locked<[String: Host]> = Locked([:])
    private let broadcast: Broadcast<Void> = Broadcast()

    /// - Parameters:
    ///   - number: at least 1.
    ///   - slots: those outside `0..<PartitionRoute.slotCount` are ignored.
    package init(number: Int, epoch: Int64, slots: Set<Int>) {
        precondition(number > 0, "partitions are numbered from 1")
        self.number = number
        self.epoch = epoch
        self.slots = Locked(slots)
    }

    /// The current label.
    public var label: PartitionLabel { PartitionLabel(number: number, epoch: epoch, slots: slots.withLock { $0 }) }

    /// Replaces the slots. The hosts update their registrations in the background.
    public func update(slots: Set<Int>) {
        if self.slots.withLock({ exchange(&$0, with: slots) }) != slots { broadcast.notify() }
    }

    /// Notifies at the start, and after the slots have changed.
    package func changes() -> ChangeNotices { ChangeNotices(of: broadcast) }

    /// Returns nil for a service that the partition does not run in this process.
    package func host(of service: String) -> Host? { hosts.withLock { $0[service] } }

    package func set(_ host: Host, of service: String) { hosts.withLock { $0[service] = host } }
}
