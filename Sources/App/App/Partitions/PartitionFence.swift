import ApusChannels

/// The epoch of a partition's owner. Every database of the partition stores the highest, and every commit compares them.
///
/// Write transactions of one database take turns, so none can commit under an epoch that a successor has raised.
struct PartitionFence: Sendable {
    /// The row of `apus_partition`.
    struct Row: Sendable, Equatable {
        let identity: String
        let number: Int
        let epoch: Int64
    }

    static let table: String = "apus_partition"
    static let creation: SQLQuery =
        "CREATE TABLE apus_partition (identity TEXT NOT NULL, number BIGINT NOT NULL, owner_epoch BIGINT NOT NULL)"
    static let error: SQLError = SQLError(.unavailable, "another process owns this partition now")

    let epoch: Int64
    /// Sent when this owner must stop.
    let lost: Signal<Void> = Signal()

    static func read(_ connection: any SQLConnection) throws -> Row? {
        try connection.queryOne("SELECT identity, number, owner_epoch FROM apus_partition").map {
            try Row(identity: $0.decode(at: 0), number: $0.decode(at: 1), epoch: $0.decode(at: 2))
        }
    }

    /// - Throws: `error` if another process has taken this epoch or a later one.
    func raise(_ connection: any SQLConnection) throws {
        let count = try connection.execute(
            "UPDATE apus_partition SET owner_epoch = \(epoch) WHERE owner_epoch < \(epoch)")
        guard count == 1 else { throw Self.error }
    }

    /// Fails the transaction by violating a constraint, which needs neither a round trip of its own nor a write.
    func check(_ connection: any SQLConnection) throws {
        try connection.execute(each: ["UPDATE apus_partition SET owner_epoch = NULL WHERE owner_epoch <> \(epoch)"])
    }

    /// Throws `error` and stops the owner if `check` has caused the failure.
    func recognize(_ failure: SQLError) throws {
        guard failure.code == .notNullViolation, failure.message.contains("owner_epoch") else { return }
        lost.send()
        throw Self.error
    }
}
