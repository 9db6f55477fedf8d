/// The trace and the result of a simulation.
public struct SimulatedRun: Hashable, Sendable {
    /// The delivery outcome of a message.
    public enum Fate: Hashable, Sendable {
        case underWay
        case arrived(tick: Int)
        case lost
        case cutOff
        case receiverDown
    }

    public enum Event: Hashable, Sendable {
        /// Recorded at the time of sending. A duplicated message appears twice.
        case message(from: Peer, to: Peer, kind: String, text: String, isCopy: Bool, fate: Fate)
        case wrote(Peer, String)
        case noted(Peer, String)
        /// Not repeated after a restart, unless the value differs.
        case decided(Peer, Decision)
        case incident(Faults.Incident)
        /// The liveness phase begins.
        case calm
    }

    public struct Entry: Hashable, Sendable {
        public let tick: Int
        public internal(set) var event: Event
    }

    /// The final state of a node.
    public struct Node: Hashable, Sendable {
        public let peer: Peer
        /// All its decisions across restarts, in order.
        public let decisions: [Decision]
        /// Nil when it is down.
        public let situation: String?
        /// It is up, and has not learned all that it should.
        public let isWaiting: Bool
    }

    public let trace: [Entry]
    public let nodes: [Node]
    public let lastTick: Int
    /// The first safety violation: two decisions that differ, or one that the protocol does not allow.
    public let violation: String?
    /// The indexes in `Faults.script` of the incidents that were never triggered, or had no effect.
    public let missedIncidents: [Int]

    /// Whether no running node still waits for a decision.
    public var isSettled: Bool { !nodes.contains(where: \.isWaiting) }
}
