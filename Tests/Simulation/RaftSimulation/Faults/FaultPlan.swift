import ApusPrimitives
package import ApusRaft

/// The faults of one simulation and their rates, drawn from the seed. Each seed enables only some kinds of fault, which
/// finds more bugs than always enabling all (Groce et al., "Swarm testing", 2012).
///
/// Times are in microseconds, probabilities in thousandths.
package struct FaultPlan: Hashable, Sendable {
    package var voters = 3
    package var learners = 0
    /// How long the faults last.
    package var safetyTime: UInt64 = 2_000_000
    /// How long the healed cluster may take to converge and to respond to every client.
    package var livenessTime: UInt64 = 30_000_000

    package var dropPerMille = 0
    package var doublePerMille = 0
    package var delay: ClosedRange<UInt64> = 100...1_500
    /// Messages that take up to `longDelay`.
    package var longDelayPerMille = 0
    package var longDelay: UInt64 = 200_000
    package var keepsOrder = true
    /// The mean time between partitions, or nil for none. The other `…Every` properties work the same way.
    package var cutEvery: UInt64?
    package var cutTime: UInt64 = 300_000

    package var crashEvery: UInt64?
    package var downTime: UInt64 = 200_000
    package var halfwayPerMille = 0
    /// State machines live through a crash, as one with a disk of its own does.
    package var storeSurvives = false

    package var writeTime: ClosedRange<UInt64> = 50...1_000
    package var stallPerMille = 0
    package var stallTime: UInt64 = 400_000
    package var tearsWrites = false
    package var diskErrorPerMille = 0
    package var fullEvery: UInt64?
    package var fullTime: UInt64 = 300_000

    /// How much faster or slower than others a clock may be, in thousandths.
    package var driftPerMille = 0
    package var jumpEvery: UInt64?

    package var memberChangeEvery: UInt64?
    package var transferEvery: UInt64?
    /// Another node becomes leader while the old one receives nothing.
    package var coupEvery: UInt64?
    /// A node takes a snapshot after so many applied entries; 0: never.
    package var snapshotEntries = 0
    /// Makes snapshots larger than a chunk.
    package var snapshotPadding = 0

    package var clients = 3
    package var keys = 2
    package var readPerMille = 400
    package var leaseReadPerMille = 0
    /// Background commands that fill the log and are not awaited.
    package var loadEvery: UInt64?
    /// The share of inputs after which further inputs arrive before the `Ready` is taken.
    package var batchPerMille = 0

    package var options = RaftOptions()

    /// Creates a plan without faults.
    package init() {
        options.trailingEntries = 10
        options.maximumMessageBytes = 4_096
    }

    package static let tickTime: UInt64 = 10_000
    /// The maximum number of nodes in one simulation, including those that replace members.
    static let maximumNodes = 9
}
