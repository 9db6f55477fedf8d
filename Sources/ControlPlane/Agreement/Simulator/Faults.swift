import ApusPrimitives

/// What goes wrong in a simulated run. The default is nothing: every message arrives once, after one tick.
public struct Faults: Sendable {
    /// When an incident happens.
    public enum Moment: Hashable, Sendable {
        case tick(Int)
        /// Just before the message of this kind with this number, from 1. For a crash, the messages count that the node sends
        /// or receives; for other incidents, those that anybody sends. What a message depends on is on disk by then.
        case before(String, number: Int = 1)
        /// Just after it was sent, or received and answered.
        case after(String, number: Int = 1)
    }

    public enum Incident: Hashable, Sendable {
        /// It loses all but its disk.
        case crash(Peer)
        case restart(Peer)
        /// Messages that are sent from now on arrive only within a group. Nodes that no group names are one more group.
        case partition([[Peer]])
        case heal
    }

    /// Each happens once.
    public var script: [(incident: Incident, moment: Moment)] = []
    /// Each loses the first message of its kind, to this node or any, that would arrive otherwise.
    public var losses: [(kind: String, to: Peer?)] = []
    /// 0 to 100, like the other chances.
    public var lossPercent = 0
    /// False: of two messages of a kind in a row from one node to another, chance loses one at most.
    public var losesInARow = true
    public var duplicatePercent = 0
    /// A message takes from 1 to this many ticks, so that messages overtake each other.
    public var maxDelay = 1
    /// The chance that a message takes up to `maxStragglerDelay` ticks instead.
    public var stragglerPercent = 0
    /// Further ticks for the messages of a kind.
    public var extraDelays: [String: Int] = [:]
    /// The chance of a crash in each step that writes or sends, before or after any of its writes and messages.
    public var crashPercent = 0
    /// The chance that a kind of message is perilous in this run: a step that sends one crashes with `perilousCrashPercent`.
    /// That makes several crashes at one point of a protocol likely.
    public var perilousKindPercent = 0
    /// After such a crash the node is down for up to this many ticks; nil: for good.
    public var maxDowntime: Int? = 1
    /// The chance that the network, if whole, splits in two before a message.
    public var partitionPercent = 0
    /// Such a partition lasts for up to this many ticks.
    public var maxPartitionTicks = 1
    /// The end of the safety phase and the start of the liveness phase: at this tick every node is restarted that is down, the
    /// network heals, and nothing is left to chance any more but a timely delay. nil: never.
    public var calmTick: Int?

    public static let maxStragglerDelay = 100
    public static let perilousCrashPercent = 60

    public init() {}

    /// A mix of all faults, another for each seed, and calm after it.
    ///
    /// - Parameter partitions: false also leaves out what no node can tell from a partition: delays and losses beyond those that
    ///   `Timing.maxTimelyDelay` allows.
    public static func random(seed: UInt64, partitions: Bool = true) -> Faults {
        var random = SeededRandom(seed: ~seed)
        func pick(_ values: Int...) -> Int { values[Int.random(in: values.indices, using: &random)] }
        var faults = Faults()
        faults.lossPercent = pick(0, 5, 20, 40)
        faults.duplicatePercent = pick(0, 10, 40)
        faults.crashPercent = pick(0, 3, 10, 25)
        faults.perilousKindPercent = pick(0, 25, 50)
        faults.maxDowntime = pick(2, 10, 100, 600)
        faults.calmTick = pick(150, 400)
        faults.stragglerPercent = partitions ? pick(0, 10, 30) : 0
        faults.losesInARow = partitions
        faults.maxDelay = partitions ? pick(1, 3, 8, 25) : pick(1, 2, Timing.maxTimelyDelay)
        faults.partitionPercent = partitions ? pick(0, 3, 10) : 0
        faults.maxPartitionTicks = pick(20, 100, 400)
        return faults
    }
}
