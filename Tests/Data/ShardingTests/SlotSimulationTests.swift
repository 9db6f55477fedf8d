import ApusPrimitives
import TestSupport
import Testing

@testable import ApusSharding

/// One slot on three shards, with writers, readers and movers whose every access to a shard may be their last.
private struct SlotWorld {
    struct Shard {
        var record: SlotRecord?
        var rows: [Int: Int] = [:]
        var changes: [(epoch: Int64, round: Int64, key: Int)] = []
    }

    struct Mover {
        var move: SlotMove
        /// What is left of the step under way: the keys, and what was read of the first, to be written or compared next.
        var keys: [Int]?
        var held: Int??
        var count = 0
        /// The records read so far by a `read` step, which is not atomic either.
        var seen: [(String, SlotRecord?)] = []
    }

    struct Client {
        var search: SlotSearch
        var waited = Duration.zero
        var swap: (from: SlotRecord, to: SlotRecord)?
        var redirections = 0
    }

    static let names = ["a", "b", "c"]
    static let keys = Array(0..<3)

    var random: SeededRandom
    /// A planted bug, which the checks must find.
    var forgetsFrozenRound = false
    var shards = ["a": Shard(record: SlotRecord(state: .owned, epoch: 1)), "b": Shard(), "c": Shard()]
    var truth: [Int: Int] = [:]
    var movers: [Mover?] = [nil, nil, nil]
    var clients = Array(repeating: Client(search: SlotSearch(at: "a")), count: 3)
    var switches = 0
    var thaws = 0
    var fenced = 0
    var violation: String?

    subscript(name: String) -> Shard {
        get { shards[name] ?? Shard() }
        set { shards[name] = newValue }
    }

    mutating func run() {
        for _ in 0..<1_500 where violation == nil {
            let index = Int.random(in: 0..<3, using: &random)
            switch Int.random(in: 0..<200, using: &random) {
            case 0: movers[index] = nil
            case 1...3 where movers[index] == nil:
                start(index, to: (Self.names + [nil]).randomElement(using: &random) ?? nil)
            case 4..<70: call(index)
            default: advance(index)
            }
        }
        movers = [nil, nil, nil]
        start(0, to: "c")
        for _ in 0..<2_000 where movers[0] != nil {
            advance(0)
            if Bool.random(using: &random) { call(0) }
        }
        let isSettled =
            self["c"].record?.state == .owned && self["c"].rows == truth
            && ["a", "b"].allSatisfy { self[$0].rows.isEmpty && self[$0].record?.state ?? .gone == .gone }
        if !isSettled { violation = violation ?? "it does not come to rest: \(shards)" }
    }

    private mutating func start(_ index: Int, to goal: String?) {
        movers[index] = Mover(move: SlotMove(to: goal, records: [:]))
    }

    private mutating func swap(at name: String, _ old: SlotRecord?, _ new: SlotRecord) -> SlotRecord? {
        let found = self[name].record
        if found == old { self[name].record = new }
        if shards.values.count(where: { $0.record?.serves == true }) > 1 { violation = "two owners: \(shards)" }
        return found
    }

    private mutating func call(_ index: Int) {
        var client = clients[index]
        defer { clients[index] = client }
        let name = client.search.shard
        if let (old, new) = client.swap.take() {
            if swap(at: name, old, new) == old, old.state == .frozen { thaws += 1 }
            return
        }
        guard let record = self[name].record else { return violation = "led to \(name), which knows nothing" }
        if record.serves, self[name].rows != truth { violation = "\(name) serves \(self[name].rows), not \(truth)" }
        if record.takesWrites {
            let key = Int.random(in: 0..<Self.keys.count, using: &random)
            truth[key] = Int.random(in: 0..<4, using: &random) == 0 ? nil : Int.random(in: 0...999, using: &random)
            self[name].rows[key] = truth[key]
            if record.notesWrites { self[name].changes.append((record.epoch, record.round, key)) }
            client = Client(search: SlotSearch(at: name))
            return
        }
        switch client.search.rejected(by: record, after: client.waited) {
        case .wait: client.waited += .milliseconds(20)
        case .swap(let new): client.swap = (record, new)
        case .ask: client.redirections += 1
        }
        if client.redirections > 30 { violation = "a call goes round in circles" }
    }

    private mutating func advance(_ index: Int) {
        guard var mover = movers[index] else { return }
        switch mover.move.step {
        case .read:
            let name = Self.names[mover.seen.count]
            mover.seen.append((name, self[name].record))
            if mover.seen.count == Self.names.count {
                mover.move.didRead(
                    Dictionary(uniqueKeysWithValues: exchange(&mover.seen, with: [])).compactMapValues { $0 })
            }
        case .swap(let name, let old, let new):
            let found = swap(at: name, old, new)
            if found == old, new.state == .left { switches += 1 }
            mover.move.swapped(found: found)
        case .copy(let transfer): work(&mover, transfer, keys: Self.keys, compares: false)
        case .catchUp(let transfer, let rounds):
            let isSkipped = forgetsFrozenRound && self[transfer.source].record?.state == .frozen
            let changed = self[transfer.source].changes.filter {
                $0.epoch == transfer.epoch && rounds.contains($0.round)
            }
            work(&mover, transfer, keys: isSkipped ? [] : Set(changed.map(\.key)).sorted(), compares: false)
        case .verify(let transfer): work(&mover, transfer, keys: Self.keys, compares: true)
        case .remove(let name, let record):
            if self[name].record != record {
                mover.move.rejected(at: name, found: self[name].record)
            } else if let key = self[name].rows.keys.min() {
                self[name].rows[key] = nil
            } else {
                self[name] = Shard(record: record.becoming(.gone))
                mover.move.completed()
            }
        case .done, .stuck, .fenced:
            if mover.move.step == .fenced { fenced += 1 }
            return movers[index] = nil
        }
        movers[index] = mover
    }

    /// One access of a step that reads each key at the source, and then writes or compares it at the target.
    private mutating func work(_ mover: inout Mover, _ transfer: SlotMove.Transfer, keys: [Int], compares: Bool) {
        if mover.keys == nil { (mover.keys, mover.count) = (keys, keys.count) }
        let name = mover.held == nil ? transfer.source : transfer.target
        let found = self[name].record
        let fits =
            mover.held == nil
            ? found?.epoch == transfer.epoch && found?.state != .gone
            : found == transfer.arriving.becoming(compares ? .arrived : .arriving)
        guard let key = mover.keys?.first, fits else {
            // More keys than there are, so that rounds without a freeze occur too.
            if mover.keys == [] {
                mover.move.completed(keys: mover.count * 8)
            } else {
                mover.move.rejected(at: name, found: found)
            }
            return (mover.keys, mover.held) = (nil, nil)
        }
        guard let value = mover.held.take() else { return mover.held = .some(self[name].rows[key]) }
        mover.keys?.removeFirst()
        guard compares else { return self[name].rows[key] = value }
        let isChanged = self[name].changes.contains { $0.epoch == transfer.epoch && $0.key == key }
        if !isChanged, self[name].rows[key] != value { violation = "the verification of key \(key) fails" }
    }
}

struct SlotSimulationTests {
    @Test func `no write is lost and no read is stale, whoever crashes or moves at once`() {
        var (switches, thaws, fenced) = (0, 0, 0)
        for seed in Search.seeds(60, of: 1...20_000) {
            var world = SlotWorld(random: SeededRandom(seed: seed))
            world.run()
            #expect(world.violation == nil, "APUS_SEED=\(seed)")
            if world.violation != nil { return }
            (switches, thaws, fenced) = (switches + world.switches, thaws + world.thaws, fenced + world.fenced)
        }
        #expect(switches > 0 && thaws > 0 && fenced > 0)
    }

    @Test func `a mover that skips the last round is found out`() {
        let isFound = (UInt64(1)...50).contains { seed in
            var world = SlotWorld(random: SeededRandom(seed: seed), forgetsFrozenRound: true)
            world.run()
            return world.violation != nil
        }
        #expect(isFound)
    }

    @Test func `a fifth shard takes its share, and little else moves`() {
        let layout = ShardLayout(tables: [], keys: .text)
        let (before, after) = (
            layout.placement(on: ["a", "b", "c", "d"]), layout.placement(on: ["e", "d", "c", "b", "a"])
        )
        #expect(Dictionary(grouping: after) { $0 }.values.allSatisfy { (48...52).contains($0.count) })
        #expect(zip(before, after).count { $0 != $1 } < 85)
    }
}
