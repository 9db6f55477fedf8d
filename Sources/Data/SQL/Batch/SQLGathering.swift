/// A connection that makes a write of all bodies of a transaction with one statement, just before the commit.
package protocol SQLGathering {
    /// Adds an item to that write. It is dropped if the writes of its body are undone.
    func gather(_ item: SQLGathered) throws
}

/// A body's part of a write that no body depends on.
package struct SQLGathered: Sendable {
    package let value: any Sendable
    /// Returns the statements for the values of a transaction, which are in the order of their bodies. It is the same
    /// function for all items.
    package let statements: @Sendable ([any Sendable]) -> [SQLQuery]

    package init(_ value: any Sendable, statements: @escaping @Sendable ([any Sendable]) -> [SQLQuery]) {
        self.value = value
        self.statements = statements
    }
}
