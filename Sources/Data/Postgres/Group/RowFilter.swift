import ApusSQL

/// The table and the `WHERE` of a statement whose condition depends only on the row and the statement's values.
struct RowFilter {
    /// The rows that a statement selects. Equal sets are the same rows, but different sets may overlap.
    struct RowSet: Hashable {
        let table: String
        let condition: String
        let values: ArraySlice<SQLValue>
    }

    /// As the statement spells it.
    let table: String
    /// The words of the condition, which include its columns.
    let mentioned: Set<String>
    /// Whether the condition names the whole row, or a system column that every update changes.
    let mayMentionAll: Bool
    /// The tokens of the condition, without the numbers of its placeholders.
    private let condition: String
    /// The text of the query for the count, up to the binding `firstBinding` of the statement.
    private let countHead: String
    private let firstBinding: Int

    /// - Parameter head: the tokens before `WHERE`.
    init?(of table: SQLToken, head: ArraySlice<SQLToken>, condition: ArraySlice<SQLToken>) {
        mentioned = Set(condition.map(\.name))
        // A subquery or a function may depend on the body's earlier writes, or on chance.
        guard !StatementShape.callsFunctions(condition),
            mentioned.isDisjoint(with: ["SELECT", "TABLE", "CURRENT", ";"])
        else { return nil }
        self.table = table.text
        mayMentionAll = !mentioned.isDisjoint(with: [table.name, "XMIN", "XMAX", "CMIN", "CMAX", "CTID"])
        self.condition = condition.map { $0.isPlaceholder ? "$" : $0.text }.joined(separator: " ")
        let lead: ArraySlice<SQLToken> = condition.prefix { !$0.isPlaceholder }
        let space: String = condition.dropFirst(lead.count).first?.space ?? ""
        countHead = "SELECT count(*) FROM \(table.text) WHERE " + PostgresDialect.text(of: lead) + space
        firstBinding = head.count(where: \.isPlaceholder)
    }

    func rows(of query: SQLQuery) -> RowSet {
        RowSet(table: table, condition: condition, values: query.bindings[firstBinding...])
    }

    /// Returns the query that counts the rows of a statement.
    func counting(_ query: SQLQuery) -> SQLQuery { query.replacingText(beforeBinding: firstBinding, with: countHead) }
}
