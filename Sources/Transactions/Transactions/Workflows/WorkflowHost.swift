package import ApusSQL

/// Connects the runs of a worker to the partition keys and the transactions of a component.
package protocol WorkflowHost: Sendable {
    /// Calls `body`, which executes the run `id`. The host can wrap the call, for example to set task-local values.
    func execute(_ id: String, _ body: () async -> Void) async
    /// Called in the transaction that creates the run `id`, so that the host can store its own data about the run.
    func didInsert(_ id: String, in connection: any SQLConnection) throws
    /// Returns the idempotency key to use for a workflow step. `step` is the default key that the worker generated.
    func idempotencyKey(for step: String) -> String
    /// Whether `afterTransaction` can wait for the caller's transaction. Otherwise it runs its action immediately.
    var knowsEndOfTransaction: Bool { get }
    /// Runs `action` once the caller's transaction has ended.
    func afterTransaction(_ action: @escaping @Sendable () -> Void)
}
