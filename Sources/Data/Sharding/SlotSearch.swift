/// The way of one call to the shard that serves its slot. It takes the steps that a dead mover would leave it waiting for.
struct SlotSearch {
    enum Step: Equatable {
        case ask
        case wait
        /// At `shard`; then ask again, whatever came of it.
        case swap(to: SlotRecord)
    }

    /// The one to ask.
    private(set) var shard: String
    private var handedOver: Int64?

    init(at shard: String) { self.shard = shard }

    /// - Parameter waited: since the call was first refused.
    mutating func refused(by record: SlotRecord, after waited: Duration) -> Step {
        switch record.state {
        case .frozen:
            return waited < .milliseconds(record.graceMilliseconds) ? .wait : .swap(to: record.becoming(.leaving))
        case .arriving where record.epoch == handedOver: return .swap(to: record.becoming(.arrived))
        case .left: (shard, handedOver) = (record.peer, record.epoch)
        case .gone, .arriving: shard = record.peer
        case .owned, .leaving, .arrived: break
        }
        return .ask
    }
}
