package import ApusSQL

/// Messages that a broker in the same PostgreSQL database takes from an outbox, in the transaction that stores them.
package struct OutboxTransfer: Sendable {
    package let topic: String
    package let messages: [Message]
    /// Returns a `WITH` clause that deletes the messages if a condition holds, and if no other relay has taken them. Its
    /// table `gone` has rows exactly if it does.
    package let removal: @Sendable (_ condition: SQLQuery) -> SQLQuery
}
