/// The reason why a proposal, membership change, read or transfer was rejected. The request had no effect.
public struct RaftError: Error, Hashable, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// No leader is known. Retry after an election.
        package static let noLeader = Code(rawValue: "noLeader")
        /// The request must go to the leader, which `leader` names if it is known.
        package static let notLeader = Code(rawValue: "notLeader")
        /// A leadership transfer is in progress. Retry once there is a new leader.
        package static let transferring = Code(rawValue: "transferring")
        /// The limit on uncommitted bytes, log bytes or pending reads was reached. Retry later.
        public static let busy = Code(rawValue: "busy")
        /// The leader's disk is full.
        public static let storage = Code(rawValue: "storage")
        /// Another membership change is in progress. Retry when it is committed.
        package static let changeUnderWay = Code(rawValue: "changeUnderWay")
        /// The request is invalid, so a retry cannot succeed.
        public static let invalid = Code(rawValue: "invalid")
    }

    public let code: Code
    public let message: String
    public let leader: NodeID?

    public init(_ code: Code, _ message: String, leader: NodeID? = nil) {
        self.code = code
        self.message = message
        self.leader = leader
    }

    public var description: String { "\(code.rawValue): \(message)" }
}
