/// The task-local values of a transaction, which the bodies that it runs with `SQLSavepoints.runEach` need on their threads.
package protocol SQLTaskLocals: AnyObject, Sendable {
    /// Runs `body` with these values.
    func enter<Value>(_ body: () throws -> Value) rethrows -> Value
}

package enum SQLBodyContext {
    /// This is an object and not a closure, because Swift 6.3 miscompiles a task-local closure in an optimized build.
    @TaskLocal package static var current: (any SQLTaskLocals)?

    /// Returns a body that sees the values of the current transaction on any thread.
    package static func binding(_ body: @escaping SQLBody) -> SQLBody {
        guard let current else { return body }
        return { connection in try current.enter { try body(connection) } }
    }
}
