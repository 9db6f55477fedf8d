import ApusPlacement

/// The partition that a registered instance serves.
public struct PartitionLabel: Hashable, Sendable {
    private static let numberKey: String = "partition"
    private static let epochKey: String = "partition.epoch"
    /// Each hexadecimal digit has four slots, the first in its lowest bit.
    private static let slotsKey: String = "partition.slots"
    fileprivate static let processKey: String = "partition.process"
    fileprivate static let process: String = String(UInt64.random(in: 0 ... .max), radix: 36)

    /// The number of the partition, from 1.
    public let number: Int
    /// The epoch of its owner. Only the instances with the highest epoch of a partition get calls.
    public let epoch: Int64
    /// The slots that the partition serves, each below `PartitionRoute.slotCount`.
    public let slots: Set<Int>

    /// The entries for the metadata of an instance in this process.
    package var metadata: [String: String] {
        let digits: [String] = stride(from: 0, to: PartitionRoute.slotCount, by: 4).map { first in
            let bits: Int = (0..<4).reduce(0) { slots.contains(first + $1) ? $0 | 1 << $1 : $0 }
            return String(bits, radix: 16)
        }
        return [
            Self.numberKey: String(number), Self.epochKey: String(epoch), Self.slotsKey: digits.joined(),
            Self.processKey: Self.process,
        ]
    }
}

extension PartitionLabel {
    fileprivate init?(_ metadata: [String: String]) {
        guard let digits = metadata[Self.slotsKey]?.compactMap(\.hexDigitValue),
            digits.count * 4 == PartitionRoute.slotCount,
            let number = metadata[Self.numberKey].flatMap({ Int($0) }), number > 0,
            let epoch = metadata[Self.epochKey].flatMap({ Int64($0) })
        else { return nil }
        let slots: [Int] = (0..<PartitionRoute.slotCount).filter { (slot: Int) in
            let digit: Int = digits[slot / 4]
            return digit >> (slot % 4) & 1 == 1
        }
        self.init(number: number, epoch: epoch, slots: Set(slots))
    }
}

extension ServiceInstance {
    /// The partition that the instance serves; nil unless `metadata` has a valid label. Every access parses it.
    public var partition: PartitionLabel? { PartitionLabel(metadata) }

    package var isInLocalPartition: Bool { metadata[PartitionLabel.processKey] == PartitionLabel.process }
}
