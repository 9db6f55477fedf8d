/// Carries the task-local values of a transaction to the bodies that it runs on other threads, with `SQLSavepoints.runEach`.
package enum SQLBodyContext {
    /// Calls its argument with the task-local values of the current transaction.
    @TaskLocal package static var enter: (@Sendable (() throws -> Void) throws -> Void)?

    /// Returns a body that sees the values of the current transaction on any thread.
    package static func binding(_ body: @escaping SQLBody) -> SQLBody {
        guard let enter else { return body }
        return { connection in try enter { try body(connection) } }
    }
}
