import ApusPrimitives

/// Rejects a transaction that writes rows of a key that its partition does not serve, while a resharding runs.
///
/// Only a handler of another key, or work without a pass, can do that. A source would delete such rows after their slot has
/// left, and a target would take them for outdated copies. The check reads what the transaction has added to the log of changes.
struct MisplacedWriteCheck: Sendable {
    /// Whether the current task is the mover, which has to write those rows.
    @TaskLocal static var isSuspended: Bool = false

    private let group: String
    private let isResharding: @Sendable () -> Bool
    private let accepts: @Sendable (_ slot: Int) -> Bool
    /// The server on which the functions that read the log were found. They are never dropped.
    private let preparedServer: Locked<DataLocation?> = Locked(nil)

    /// Returns nil for a schema without a `checkedGroup`.
    init?(
        of schema: DatabaseSchema, isResharding: @escaping @Sendable () -> Bool,
        accepts: @escaping @Sendable (_ slot: Int) -> Bool
    ) {
        guard let group = schema.partitioning?.checkedGroup else { return nil }
        self.group = group
        self.isResharding = isResharding
        self.accepts = accepts
    }

    /// Runs the body of a write transaction.
    ///
    /// A slot that is frozen only after the check is still copied with these rows, because its release waits for the commit.
    func run<Value>(at location: DataLocation?, _ connection: any SQLConnection, _ body: () throws -> Value) throws
        -> Value
    {
        guard isResharding(), let location else { return try body() }
        // The slots must be checked in the transaction that commits, and not in a rehearsal that is replayed later.
        try (connection as? any SQLSavepoints)?.waitForEarlierBodies()
        let isOnServer: Bool = if case .server = location { true } else { false }
        if isOnServer, preparedServer.withLock({ $0 != location }) {
            guard try !connection.query(LogTriggers.findingReaders).isEmpty else { return try body() }
            preparedServer.withLock { $0 = location }
        }
        let start: Int = try connection.queryValue(LogTriggers.endQuery(isOnServer: isOnServer)) ?? 0
        let value: Value = try body()
        let query: SQLQuery = LogTriggers.idsQuery(of: group, after: start, isOnServer: isOnServer)
        for row in try connection.query(query.withoutResultLimit) {
            let slot: Int = try row.decode(at: 0, as: RowID.self).slot
            guard !accepts(slot) else { continue }
            throw SQLError(
                .unavailable,
                "a resharding is running, and this transaction writes to \(group) or the tables listed after it for a key "
                    + "of the slot \(slot), which this partition does not serve; write only the rows of the current key"
            )
        }
        return value
    }
}
