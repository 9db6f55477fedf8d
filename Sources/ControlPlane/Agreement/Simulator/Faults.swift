import ApusPrimitives

/// The faults of a simulated run. By default there are none: every message arrives once, after one tick.
public struct Faults: Sendable {
    /// When an incident happens.
    public enum Moment: Hashable, Sendable {
        case tick(Int)
        /// Just before the `number`th message of this kind, from 1. A crash counts the messages that its node sends or
        /// receives, and other incidents count all that are sent. The message's records are already on disk by then.
        case before(String, number: Int = 1)
        /// Just after that message was sent, or received and handled.
        case after(String, number: Int = 1)
    }

    public enum Incident: Hashable, Sendable {
        /// The node loses everything except its disk.
        case crash(Peer)
        case restart(Peer)
        /// From now on, messages arrive only within a group. The unlisted nodes form one more group.
        case partition([[Peer]])
        case heal
    }

    /// Scripted incidents, each of which happens once.
    public var script: [(incident: Incident, moment: Moment)] = []
    /// Each entry drops the first deliverable message of its kind, to the given node or to any.
    public var losses: [(kind: String, to: Peer?)] = []
    /// The probability that a message is lost; 0 to 100, like the other percentages.
    public var lossPercent = 0
    /// If false, random loss never drops two consecutive messages of one kind from one node to another.
    public var losesInARow = true
    public var duplicatePercent = 0
    /// A message takes from 1 to this many ticks, which reorders messages.
    public var maxDelay = 1
    /// The chance that a message takes up to `maxStragglerDelay` ticks instead.
    public var stragglerPercent = 0
    /// Further ticks for the messages of a kind.
    public var extraDelays: [String: Int] = [:]
    /// The chance of a crash in each step that writes or sends, before or after any of its writes and messages.
    public var crashPercent = 0
    /// The chance that a message kind is chosen as a crash point for this run: each step that sends one then crashes
    /// with `perilousCrashPercent`. This makes repeated crashes at the same point of a protocol likely.
    public var perilousKindPercent = 0
    /// After a random crash, the node is down for up to this many ticks, or permanently if nil.
    public var maxDowntime: Int? = 1
    /// The chance of a two-way partition before each message, unless there already is one.
    public var partitionPercent = 0
    /// Such a partition lasts for up to this many ticks.
    public var maxPartitionTicks = 1
    /// The tick at which the liveness phase begins: all nodes are up again, the network heals, and the only random
    /// fault is a delay within `Timing.maxTimelyDelay`. Nil for never.
    public var calmTick: Int?

    package static let maxStragglerDelay = 100
    package static let perilousCrashPercent = 60

    public init() {}

    /// Returns a seeded mix of all faults, followed by a liveness phase.
    ///
    /// - Parameter partitions: False also excludes the faults that look like a partition: delays and losses beyond
    ///   those that `Timing.maxTimelyDelay` allows.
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
