public import ApusRaft

/// Hooks for work outside the state machine, such as notifying watchers or expiring leases.
///
/// All methods are called serially on the node's event loop, and must not block. Do not keep `machine` after a call
/// returns, because applying the next command would then trigger a copy-on-write of the state.
public protocol NodeObserver<Machine>: AnyObject, Sendable {
    associatedtype Machine: StateMachine

    /// Called after a batch of entries was applied, once the proposers have their results but before waiting reads are
    /// served. `index` and `term` are those of the batch's last entry.
    func applied(_ machine: Machine, through index: LogIndex, term: Term)

    /// Called when the machine was restored from a snapshot, either at startup or because the leader sent one.
    func restored(_ machine: Machine, at index: LogIndex)

    func standingChanged(_ standing: Standing)

    /// Handles a `ReplicatedNode.askLeader` request from any node. It is only called on the leader.
    ///
    /// - Parameter reply: Call it once, on any thread, now or later. The sender times out after
    ///   `NodeSettings.timeoutTicks`.
    func answer(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void)
}
