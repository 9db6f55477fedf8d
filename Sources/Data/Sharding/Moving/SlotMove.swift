/// The state machine that moves one slot to a shard, from any state that earlier movers have left.
///
/// Its view of the records may be stale, so each write is conditional on the record that it was planned from.
struct SlotMove {
    /// One attempt: `source` is `leaving` under `epoch`, and `target` is `arriving`.
    struct Transfer: Equatable {
        let source: String
        let target: String
        let epoch: Int64

        var arriving: SlotRecord { SlotRecord(state: .arriving, epoch: epoch, peer: source) }
    }

    enum Step: Equatable {
        /// Read the records again, and call `didRead`.
        case read
        /// Compare-and-swap the record, and call `swapped`.
        case swap(at: String, from: SlotRecord?, to: SlotRecord)
        /// Empty the target, and copy all rows. Like the next three, it is followed by `completed` or `rejected`.
        case copy(Transfer)
        /// Copy the keys that were written in these rounds again.
        case catchUp(Transfer, rounds: Range<Int64>)
        /// Compare all keys except those written since the cutover.
        case verify(Transfer)
        /// Delete the rows while the shard has this record, and leave it `gone`.
        case remove(at: String, SlotRecord)
        case done
        /// Another mover has taken over.
        case fenced
        /// The records are inconsistent, as when a shard is unavailable.
        case stuck
    }

    /// The slot is frozen once a round has at most this many keys, or after `maxRounds`, as hot keys never settle.
    static let fewKeys = 16
    static let maxRounds = 4
    /// How long writers wait for a frozen slot, in milliseconds. It doubles every `thawsPerGrace` aborted cutovers.
    static let graces: ClosedRange<Int64> = 40...10_240
    static let thawsPerGrace = 5
    static let maxReads = 8

    /// The target shard, or nil to complete a move that is in progress.
    private var goal: String?
    private var records: [String: SlotRecord]
    private var transfer: Transfer?
    /// The first round whose keys have not been copied; nil before the copy.
    private var nextRound: Int64?
    private var lastKeys = Int.max
    /// The round in which writers last aborted a cutover.
    private var thawedRound: Int64 = 0
    private var verified: Transfer?
    private var reads = 0
    private(set) var thaws = 0
    private(set) var hasSwitched = false

    init(to goal: String?, records: [String: SlotRecord]) { (self.goal, self.records) = (goal, records) }

    var step: Step { transfer.map(advance) ?? tidy() ?? begin() }

    mutating func didRead(_ records: [String: SlotRecord]) { (self.records, reads) = (records, reads + 1) }

    /// - Parameter found: the record before the swap.
    mutating func swapped(found: SlotRecord?) {
        guard case .swap(let shard, let old, let new) = step else { return }
        guard found == old else {
            records[shard] = found
            if old?.state == .frozen, new.state == .left {
                thaws += 1
                // Catch up with the released writers before the next freeze.
                thawedRound = new.round
                lastKeys = .max
            }
            return
        }
        records[shard] = new
        if new.state == .leaving, transfer == nil {
            (transfer, goal) = (Transfer(source: shard, target: new.peer, epoch: new.epoch), new.peer)
            (nextRound, lastKeys) = (nil, .max)
            thawedRound = 0
        }
        // Any process may perform the steps after the cutover. From here on, this mover does not undo a later move.
        if new.state == .left { (transfer, hasSwitched) = (nil, true) }
    }

    /// - Parameter keys: the number of keys that were copied.
    mutating func completed(keys: Int = 0) {
        switch step {
        case .copy: nextRound = 0
        case .catchUp(_, let rounds): (nextRound, lastKeys) = (rounds.upperBound, keys)
        case .verify(let transfer): verified = transfer
        case .remove(let shard, let record): records[shard] = record.becoming(.gone)
        default: break
        }
    }

    /// Reports that a step found a different record than it was planned from.
    mutating func rejected(at shard: String, found: SlotRecord?) { records[shard] = found }

    private var readAgain: Step { reads < Self.maxReads ? .read : .stuck }

    private func advance(_ transfer: Transfer) -> Step {
        guard let source = records[transfer.source], source.epoch == transfer.epoch else { return .fenced }
        let target = records[transfer.target]
        if target != transfer.arriving {
            guard target?.epoch ?? 0 < transfer.epoch else { return .fenced }
            return target?.serves == true ? readAgain : .swap(at: transfer.target, from: target, to: transfer.arriving)
        }
        guard let nextRound else { return .copy(transfer) }
        if nextRound < source.round { return .catchUp(transfer, rounds: nextRound..<source.round) }
        if source.state == .frozen { return .swap(at: transfer.source, from: source, to: source.becoming(.left)) }
        let isClose = lastKeys <= Self.fewKeys || source.round >= thawedRound + Int64(Self.maxRounds)
        var next = source.becoming(isClose ? .frozen : .leaving)
        next.round += 1
        next.graceMilliseconds = min(
            Self.graces.lowerBound << min(thaws / Self.thawsPerGrace, 16), Self.graces.upperBound)
        return .swap(at: transfer.source, from: source, to: next)
    }

    /// Returns the next clean-up step after a cutover or an abandoned attempt, if any.
    private func tidy() -> Step? {
        let latest = records.values.map(\.epoch).max() ?? 0
        for (shard, record) in records.sorted(by: { $0.key < $1.key }) {
            if record.state == .arriving, record.epoch < latest { return .remove(at: shard, record) }
            guard record.state == .left else { continue }
            if record.epoch < latest { return .remove(at: shard, record) }
            guard let target = records[record.peer], target.epoch == record.epoch else { return readAgain }
            let transfer = Transfer(source: shard, target: record.peer, epoch: record.epoch)
            switch target.state {
            case .arriving: return .swap(at: record.peer, from: target, to: target.becoming(.arrived))
            case .arrived where verified != transfer: return .verify(transfer)
            case .arrived: return .swap(at: record.peer, from: target, to: target.becoming(.owned))
            default: return .remove(at: shard, record)
            }
        }
        return nil
    }

    private func begin() -> Step {
        if hasSwitched { return .done }
        let latest = records.values.map(\.epoch).max()
        let owners = records.filter { $0.value.serves && $0.value.epoch == latest }
        guard owners.count == 1, let (shard, record) = owners.first, record.state != .arrived else { return readAgain }
        let goal = goal ?? (record.state == .owned ? shard : record.peer)
        if goal == shard, record.state == .owned { return .done }
        let next =
            goal == shard
            ? SlotRecord(state: .owned, epoch: record.epoch + 1)
            : SlotRecord(state: .leaving, epoch: record.epoch + 1, peer: goal)
        return .swap(at: shard, from: record, to: next)
    }
}
