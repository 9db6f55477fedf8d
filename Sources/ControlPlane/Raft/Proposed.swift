/// The outcome of a proposal.
package enum Proposed: Hashable, Sendable {
    /// This node is the leader, and appended the commands in `term`, starting at index `first`. A command succeeded if
    /// the entry later applied at its index has this term. Any other term means that another leader overwrote it.
    case appended(term: Term, first: LogIndex)
    /// The commands were forwarded to the leader, which does not acknowledge them. To learn the outcome, put an ID in
    /// each command and watch for that ID among the applied entries. Retry if it does not appear.
    case forwarded(to: NodeID)
}
