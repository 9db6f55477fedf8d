import ApusSQL

/// What a single statement returns to its caller.
struct StatementResult: Sendable {
    typealias Keep = @Sendable (StatementResult) -> Void

    var rows: [SQLRow] = []
    let changedRows: Int
}

extension StatementResult {
    init(_ reply: PostgresReply) { self.init(rows: reply.rows, changedRows: reply.changedRows) }
}
