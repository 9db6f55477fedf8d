/// Finds the shard that serves a slot. It takes over the steps of a mover that may have died, instead of waiting.
struct SlotSearch {
    enum Step: Equatable {
        case ask
        case wait
        /// Swap the record at `shard`, and then ask again whatever the outcome.
        case swap(to: SlotRecord)
    }

    private(set) var shard: String
    private var handedOver: Int64?

    init(at shard: String) { self.shard = shard }

    /// - Parameter waited: the time since the call was first rejected.
    mutating func rejected(by record: SlotRecord, after waited: Duration) -> Step {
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
