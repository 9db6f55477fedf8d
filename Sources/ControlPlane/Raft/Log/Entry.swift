public import ApusPrimitives

/// An entry of the replicated log.
public struct Entry: Hashable, Sendable {
    public enum Payload: Hashable, Sendable {
        /// The no-op that a new leader appends to learn the commit index (Raft paper, section 8).
        case empty
        /// A command for the state machine. `Raft` does not interpret it.
        case command(Bytes)
        /// The new membership, effective as soon as the entry is in a node's log (Ongaro's dissertation, section 4.1).
        /// `context` is application data, such as the addresses of new members.
        ///
        /// Boxed so that this rare case does not enlarge every entry.
        indirect case configuration(Configuration, context: Bytes)
    }

    public let term: Term
    public let index: LogIndex
    public let payload: Payload

    public init(term: Term, index: LogIndex, payload: Payload) {
        self.term = term
        self.index = index
        self.payload = payload
    }

    /// The payload's size in bytes plus a fixed overhead. The byte limits of `RaftOptions` use this size.
    public var size: Int {
        switch payload {
        case .empty: Self.overhead
        case .command(let command): Self.overhead + command.count
        case .configuration(let configuration, let context):
            Self.overhead + 8 * configuration.memberCount + context.count
        }
    }

    /// The bytes that an entry occupies in memory apart from its payload.
    static let overhead = 64
}
