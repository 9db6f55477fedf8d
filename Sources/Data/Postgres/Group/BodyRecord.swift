import ApusSQL

/// The statements of one run of a body, each with the result that the body has seen.
///
/// If the server returns the same results for them, then sending them has the effect of running the body at that point.
struct BodyRecord {
    enum Step {
        case read(SQLQuery, rows: [SQLRow])
        case write(SQLQuery, count: Int)
        /// Statements whose results the body does not see, and whose errors it may get late.
        case blind([SQLQuery])
        /// The only statement of a job without a body.
        case statement(SQLQuery, keep: StatementResult.Keep)

        /// Its first statement.
        var query: SQLQuery? {
            switch self {
            case .read(let query, _), .write(let query, _), .statement(let query, _): query
            case .blind(let queries): queries.first
            }
        }
    }

    /// How the count of a write is known before it has run.
    enum Count {
        case fixed(Int)
        /// It is the result of this query.
        case matching(SQLQuery)
        /// It is 1 minus the result of this query.
        case absent(SQLQuery)
    }

    /// A read whose result tells how many rows a write with the same condition changes.
    private struct Selected {
        let text: String
        let rows: RowFilter.RowSet
        let mentioned: Set<String>?
        let count: Int
    }

    private static let maxSteps: Int = 256
    private static let maxRows: Int = 1_000

    private(set) var steps: [Step] = []
    /// Whether `steps` has all that the body has done.
    private(set) var isComplete: Bool = true
    /// Whether any statement may have changed something. A `SELECT` that writes fails in a rehearsal.
    private(set) var hasWrites: Bool = false
    /// What its updates and deletions have changed, as far as their texts tell.
    private(set) var rowChanges = RowChanges()
    private var rows: Int = 0
    private var selected: [Selected] = []
    /// The columns that the writes have assigned in each table; nil for a table that they have inserted into.
    private var changes: [Int64: Set<String>?] = [:]
    /// Whether a write may have changed any table, as a `DELETE` can by cascading.
    private var hasUnknownChanges: Bool = false

    var hasRoom: Bool { steps.count < Self.maxSteps && rows < Self.maxRows }

    mutating func append(_ step: Step) {
        switch step {
        case .read(_, let result): rows += result.count
        case .write, .statement: hasWrites = true
        case .blind(let queries):
            rows += queries.count
            if !queries.allSatisfy(\.isAssertion) { noteUnknownChanges() }
        }
        if isComplete { steps.append(step) }
    }

    /// Notes the number of rows that a read has returned.
    mutating func note(_ selection: StatementShape.Selection, of query: SQLQuery, count: Int) {
        guard isComplete else { return }
        let rows: RowFilter.RowSet = selection.filter.rows(of: query)
        selected.append(Selected(text: query.sql, rows: rows, mentioned: selection.mentioned, count: count))
    }

    /// Notes the number of rows that an update has changed, so that the body need not wait for a further one of these rows.
    mutating func note(_ change: StatementShape.Change, of query: SQLQuery, count: Int) {
        guard !hasUnknownChanges, !change.filter.mayMentionAll else { return }
        note(
            StatementShape.Selection(filter: change.filter, mentioned: change.filter.mentioned), of: query, count: count
        )
    }

    /// Returns the text of a read that would have another result after `changes`.
    func firstRead(outdatedBy changes: RowChanges) -> String? {
        selected.first { changes.affect($0.mentioned, of: $0.rows) }?.text
    }

    /// Notes a statement that may have changed anything.
    mutating func noteUnknownChanges() {
        hasWrites = true
        hasUnknownChanges = true
    }

    /// Stops the recording, after which the body can only be run again, and not replayed.
    mutating func abandon() {
        isComplete = false
        steps = []
        noteUnknownChanges()
    }

    /// Returns how to find the count of a write from the state before this body, and notes what the write changes.
    ///
    /// No count is guessed, so a body cannot loop or trap on one: it is that of a real run after the same earlier writes.
    ///
    /// - Returns: nil if only running the statement can tell.
    mutating func count(of query: SQLQuery, _ shape: StatementShape, in table: TableFacts) -> Count? {
        guard table.isPlain else { return nil }
        let earlier: Set<String>?? = changes[table.id]
        switch shape {
        case .insertion(let insertion):
            changes[table.id] = .some(nil)
            hasUnknownChanges = hasUnknownChanges || insertion.callsFunctions
            guard insertion.bindingsUnlessConflict != nil else { return .fixed(insertion.rows) }
            guard earlier == nil, !hasUnknownChanges else { return nil }
            return Self.conflicts(of: query, insertion, in: table).map(Count.absent)
        case .change(let change):
            guard !hasUnknownChanges, let assigned = earlier ?? [], assigned.isDisjoint(with: change.filter.mentioned),
                !change.filter.mayMentionAll || assigned.isEmpty
            else {
                return nil
            }
            changes[table.id] = assigned.union(change.assigned ?? [])
            hasUnknownChanges = change.assigned == nil || change.callsFunctions
            let rows: RowFilter.RowSet = change.filter.rows(of: query)
            rowChanges.add(change.assigned, of: rows)
            return selected.last { $0.rows == rows }.map { .fixed($0.count) }
                ?? .matching(change.filter.counting(query))
        case .read, .other:
            return nil
        }
    }

    private static func conflicts(of query: SQLQuery, _ insertion: StatementShape.Insertion, in table: TableFacts)
        -> SQLQuery?
    {
        guard let key = table.onlyKey, let bindings = insertion.bindingsUnlessConflict else { return nil }
        let columns: [String] = insertion.columns ?? table.columns.map { $0.uppercased() }
        var terms: [(text: String, binding: Int)] = []
        for column in key {
            guard let index = columns.firstIndex(of: column.uppercased()), index < bindings.count,
                let binding = bindings[index], query.bindings[binding] != .null, !column.contains("\"")
            else { return nil }
            let lead: String = terms.isEmpty ? "SELECT count(*) FROM \(insertion.table) WHERE" : " AND"
            terms.append(("\(lead) \"\(column)\" = ", binding))
        }
        return query.picking(terms)
    }
}
