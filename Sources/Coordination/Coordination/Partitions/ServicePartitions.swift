import ApusPlacement

package struct ServicePartitions: Sendable {
    package struct Owner: Sendable {
        package let epoch: Int64
        package fileprivate(set) var instances: [ServiceInstance] = []
    }

    /// The longest time that a call waits for a partition to get an owner.
    package static let maxWait: Duration = .seconds(2)
    /// The interval at which a waiting call checks for the owner again.
    package static let pollInterval: Duration = .milliseconds(20)
    package static let forwardedHeader: String = "apus-partition-forwarded"

    /// By the number of the partition.
    package private(set) var owners: [Int: Owner] = [:]
    private var slots: [Int?] = Array(repeating: nil, count: PartitionRoute.slotCount)
    /// The instances that get no calls: unlabelled ones, and those of former owners.
    private(set) var superseded: Set<ServiceInstance>

    /// Returns nil for a service without partitions. One that has had partitions keeps them through a handover, until an
    /// unlabelled instance registers while there is no labelled one.
    package init?(_ instances: [ServiceInstance], after previous: ServicePartitions?) {
        let labelled: [(instance: ServiceInstance, label: PartitionLabel)] = instances.compactMap { instance in
            instance.partition.map { (instance, $0) }
        }
        guard !labelled.isEmpty || previous?.superseded.isSuperset(of: instances) == true else { return nil }
        superseded = Set(instances)
        for (instance, label) in labelled.sorted(by: { $0.label.epoch > $1.label.epoch }) {
            var owner: Owner = owners[label.number] ?? Owner(epoch: label.epoch)
            guard owner.epoch == label.epoch else { continue }
            owner.instances.append(instance)
            owners[label.number] = owner
            superseded.remove(instance)
            // A slot that two partitions announce stays with the partition that had it before.
            for slot in label.slots where slots[slot] == nil || previous?.slots[slot] == label.number {
                slots[slot] = label.number
            }
        }
    }

    /// Returns the number of the partition that announces a slot, or nil if none does.
    package func partition(ofSlot slot: Int) -> Int? { slots[slot] }
}
