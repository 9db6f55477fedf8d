/// The outcome of a proposal.
public enum Proposed: Hashable, Sendable {
    /// This node is the leader, and appended the commands from index `first` in `term`. A command succeeded if the
    /// entry that is later applied at its index has this term. Otherwise another leader overwrote it.
    case appended(term: Term, first: LogIndex)
    /// The commands were forwarded to the leader, with no acknowledgement. To learn the outcome, put an ID in the
    /// command and wait for it to be applied, or retry.
    case forwarded(to: NodeID)
}
