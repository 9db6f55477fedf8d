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

    /// Applies one command, possibly from an older version of the application. A command that cannot be decoded must
    /// give the same result on every node, and must not trap.
    ///
    /// - Parameter index: The command's log index. It increases from call to call, but may skip values.
    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex) -> Answer

    /// Applies one command; by default, calls `apply(_:at:)`. Implement it if a command is valid only while the leader
    /// that proposed it still leads: proposals are resent after a leader change, so `term` can be later than expected.
    ///
    /// - Parameter term: The term of the leader that appended the command.
    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term) -> Answer

    /// Writes the whole state to a snapshot. It is called on a background thread, on a copy of the state machine.
    func write(to snapshot: inout SnapshotOutput) throws

    /// Replaces the whole state with the output of `write(to:)` on any node. Runs on a background thread, on a copy of
    /// the node's initial machine.
    mutating func restore(from snapshot: inout SnapshotInput) throws
}

extension StateMachine {
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term) -> Answer {
        apply(command, at: index)
    }
}
