public import ApusRaft

/// The state that a cluster replicates. Every node applies the same commands in the same order.
///
/// It must be a value type that is cheap to copy, like Swift's copy-on-write collections. A snapshot writes a
/// copy to disk in the background, while the original keeps applying commands.
///
/// `apply` must be deterministic: it may not use a clock, randomness, the host, or the order of a `Dictionary` or
/// `Set`. It runs on the node's event loop, and must not block.
public protocol StateMachine: Sendable {
    /// The result of a command, which is returned to its proposer on the proposing node.
    associatedtype Answer: Sendable

    /// Applies one command, which an older version of the application may have proposed. If the command cannot be
    /// decoded, this method must not trap, and must give the same result on every node.
    ///
    /// - Parameter index: The command's log index. It increases from call to call, but may skip values.
    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex) -> Answer

    /// Applies one command, given the term of its log entry. The default implementation calls `apply(_:at:)`.
    ///
    /// Implement this method if a command is valid only in the term in which it was proposed. Proposals are resent
    /// after a leader change, so a command can be appended in a later term.
    ///
    /// - Parameter term: The term of the leader that appended the command.
    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term) -> Answer

    /// Writes the whole state to a snapshot. It is called on a background thread, on a copy of the state machine.
    func write(to snapshot: inout SnapshotOutput) throws

    /// Replaces the whole state with a snapshot, which `write(to:)` may have written on another node. It runs on a
    /// background thread, on a copy of the node's initial machine.
    mutating func restore(from snapshot: inout SnapshotInput) throws
}

extension StateMachine {
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term) -> Answer {
        apply(command, at: index)
    }
}
