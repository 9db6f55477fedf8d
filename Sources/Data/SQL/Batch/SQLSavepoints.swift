package typealias SQLBody = @Sendable (any SQLConnection) throws -> Void

/// A connection on which the bodies of several callers can share a transaction.
package protocol SQLSavepoints {
    /// Runs `body`, and undoes only its writes if it fails for a reason of its own.
    ///
    /// - Returns: that reason.
    /// - Throws: an error that ends the whole transaction, such as a lost connection or a full disk.
    func inSavepoint(_ body: () throws -> Void) throws -> (any Error)?
    /// Runs bodies, and throws `needsOwnTransaction` if one would change the session, as `SET LOCAL` does.
    func runShared(_ bodies: () throws -> Void) throws
    /// Runs a write that no body depends on by the end of `runShared`, where those of all bodies can become one statement.
    func executeLater(_ query: SQLQuery) throws
    /// Runs writes that the body does not depend on, and makes them only when no other transaction can commit first.
    func executeInCommitOrder(_ queries: @escaping @Sendable () -> [SQLQuery]) throws
    /// Returns once all bodies that commit before this one have run, which is before code reads or writes state of the process.
    func waitForEarlierBodies() throws
    /// Runs the bodies of different callers as if in some order, and undoes only those that fail. Any of them may run again.
    ///
    /// - Returns: the error of each, which is `needsOwnTransaction` for one that changes the session or is too slow.
    /// - Throws: an error that ends the whole transaction.
    func runEach(_ bodies: [SQLBody]) throws -> [(any Error)?]
    /// Runs bodies like `runEach` within `runShared`, and otherwise one after the other. Throws if any of them fails.
    func runAll(_ bodies: [SQLBody]) throws
}

/// The implementations for an engine without round trips.
extension SQLSavepoints where Self: SQLConnection {
    package func executeInCommitOrder(_ queries: @escaping @Sendable () -> [SQLQuery]) throws {
        try execute(each: queries())
    }

    package func waitForEarlierBodies() throws {}

    package func runEach(_ bodies: [SQLBody]) throws -> [(any Error)?] {
        // The size of a batch is only an estimate. Bodies that are left over get their turn among the database's other callers.
        func runWhileInTime(_ run: (SQLBody) throws -> (any Error)?) rethrows -> [(any Error)?] {
            let end: ContinuousClock.Instant = .now + .nanoseconds(2 * SQLBodyTimer.maxBatchNanoseconds)
            return try bodies.map { .now < end ? try run($0) : SQLError.tooSlowToShare }
        }
        var errors: [(any Error)?] = []
        func runTogether() throws {
            errors = try runWhileInTime { body in
                try body(self)
                return nil
            }
        }
        if bodies.count > 1, try inSavepoint(runTogether) == nil { return errors }
        return try runWhileInTime { body in try inSavepoint { try body(self) } }
    }

    package func runAll(_ bodies: [SQLBody]) throws { for body in bodies { try body(self) } }
}

extension SQLConnection {
    /// Runs the bodies of different callers, which share their round trips where the connection allows it.
    package func run(all bodies: [SQLBody]) throws {
        guard let savepoints = self as? any SQLSavepoints else { return try bodies.forEach { try $0(self) } }
        try savepoints.runAll(bodies)
    }
}

extension SQLError.Code {
    package static let needsOwnTransaction = SQLError.Code(rawValue: "needsOwnTransaction")
}

extension SQLError {
    /// Unlike other errors with this code, it has a cause: the next call with the same code may well be quick.
    package static let tooSlowToShare = SQLError(
        .needsOwnTransaction, "the body would delay the others", cause: SQLError(.busy, "it is too slow"))
}
