import ApusCoordination
import ApusPlacement

struct PartitionedService {
    struct Member {
        let instance: ServiceInstance
        let label: PartitionLabel
        /// Whether the partition has an instance with a higher epoch.
        let isSuperseded: Bool

        var isServing: Bool { !isSuperseded && instance.isAvailable }
    }

    let name: String
    let members: [Member]

    init?(_ name: String, in directory: ServiceDirectory) {
        let instances: [ServiceInstance] = directory.allInstances(of: name)
        guard let partitions = ServicePartitions(instances, after: nil) else { return nil }
        self.name = name
        members = instances.compactMap { instance in
            instance.partition.map { label in
                Member(
                    instance: instance, label: label,
                    isSuperseded: partitions.owners[label.number]?.epoch != label.epoch)
            }
        }
    }

    var unservedSlots: RangeSet<Int> {
        let served: Set<Int> = Set(members.filter(\.isServing).flatMap(\.label.slots))
        return (0..<PartitionRoute.slotCount).indices { !served.contains($0) }
    }
}
