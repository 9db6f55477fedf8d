import ApusPrimitives

/// The work that the bodies of a component's transaction leave for its end, whether it commits or not.
///
/// Other transactions can commit between a body and its commit, so a body must not assume that they see its writes.
package final class TransactionEnd: SQLTaskLocals {
    static var current: TransactionEnd? { SQLBodyContext.current as? TransactionEnd }

    let outbox: OutboxFeed.Transaction
    /// Nil after the end, when a discarded run of a body may still be going on.
    private let actions: Locked<[Action]?> = Locked([])

    private struct Action {
        let run: @Sendable () -> Void
    }

    init(outbox: OutboxFeed.Transaction) { self.outbox = outbox }

    /// Runs a body of this transaction. The bodies that it runs on other threads belong to the transaction too.
    package func enter<T>(_ body: () throws -> T) rethrows -> T {
        try SQLBodyContext.$current.withValue(self) {
            try OutboxFeed.Transaction.$current.withValue(outbox, operation: body)
        }
    }

    /// Runs `action` after the current transaction, or immediately if its database is no `ComponentDatabase`.
    package static func perform(_ action: @escaping @Sendable () -> Void) {
        let isDeferred: Bool = current?.actions.withLock { $0?.append(Action(run: action)) != nil } ?? false
        if !isDeferred { action() }
    }

    /// Runs the actions of all runs of the bodies.
    func finish() {
        for action in actions.withLock({ $0.take() }) ?? [] { action.run() }
    }
}
