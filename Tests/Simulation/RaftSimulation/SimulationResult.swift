/// The result of one seed.
package struct SimulationResult: Sendable {
    package let seed: UInt64
    /// The violated invariant, or nil if all held.
    package let broken: Broken?
    /// A hash of all events, in order.
    package let fingerprint: UInt64
    package let statistics: Statistics
    /// Empty unless it was asked for.
    package let transcript: [String]
}

/// Event counts of one or more simulations, which show that faults occurred and that the cluster made progress.
package struct Statistics: Hashable, Sendable {
    package var events = 0
    package var virtualTime: UInt64 = 0
    package var operations = 0
    package var unknownHistories = 0
    package var messages = 0
    package var elections = 0
    package var committed = 0
    package var crashes = 0
    package var snapshotsTaken = 0
    package var snapshotsReceived = 0
    package var memberChanges = 0
    package var transfers = 0
    package var leaseReads = 0
    package var quorumReads = 0

    package init() {}

    package static func += (left: inout Statistics, right: Statistics) {
        left.events += right.events
        left.virtualTime += right.virtualTime
        left.operations += right.operations
        left.unknownHistories += right.unknownHistories
        left.messages += right.messages
        left.elections += right.elections
        left.committed += right.committed
        left.crashes += right.crashes
        left.snapshotsTaken += right.snapshotsTaken
        left.snapshotsReceived += right.snapshotsReceived
        left.memberChanges += right.memberChanges
        left.transfers += right.transfers
        left.leaseReads += right.leaseReads
        left.quorumReads += right.quorumReads
    }
}
