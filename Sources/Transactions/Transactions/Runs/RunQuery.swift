import ApusSQL

/// A search for runs, newest first. A run must meet every condition that is set.
package struct RunQuery: Sendable, Codable {
    static let maxLimit: Int = 200
    /// The maximum number of rows that one search scans. A search for only unfinished runs is exempt from this limit.
    static let maxScannedRows: Int = 50_000
    /// The maximum number of unfinished runs that one search decodes to find their status.
    static let maxDecodedRows: Int = 1_000

    /// A substring of the run's ID. The case of ASCII letters does not matter.
    package var text: String?
    /// The exact beginning of the run's ID.
    package var idPrefix: String?
    package var kind: String?
    package var type: RunType?
    package var tenant: String?
    package var status: RunStatus?
    package var isUnfinishedOnly: Bool = false
    /// The `RunListing.next` of the previous page.
    package var before: RunPosition?
    /// The page size, from 1 to 200; other values are clamped.
    package var limit: Int
    /// Whether the caller goes through all pages, so that work to find or fill the first one would only be repeated.
    var readsAllPages: Bool = false

    package init(limit: Int) {
        self.limit = limit
    }

    /// Returns the query of a bulk action. Unless it asks for others, that applies only to runs that need an operator.
    package func narrowed(for action: RunAction) -> RunQuery {
        var query: RunQuery = self
        if status == nil, !isUnfinishedOnly { query.status = action.kind == .resume ? .failed : .parked }
        return query
    }

    var wantsUnfinished: Bool { isUnfinishedOnly || status?.isUnfinished == true }

    /// Runs this query on `table`, which is the saga or the workflow table. Both have the columns that are used here.
    ///
    /// - Parameters:
    ///   - condition: a coarse SQL filter for the requested `status`. The exact status is checked afterwards.
    ///   - summary: returns nil for a row that is not to be listed.
    func search(
        _ table: SQLQuery, columns: SQLQuery, where condition: SQLQuery, kinds: [String],
        in connection: any SQLConnection, summary: (SQLRow) throws -> RunSummary?
    ) throws -> RunListing {
        func matching(_ rows: [SQLRow]) throws -> [RunSummary] {
            try rows.compactMap(summary).filter { run in
                (status == nil || run.status == status) && (kind == nil || run.kind == kind)
                    && (type == nil || run.reference.type == type) && (tenant == nil || run.tenant == tenant)
                    && (!isUnfinishedOnly || run.status.isUnfinished)
            }
        }
        var listing = RunListing(kinds: kinds)
        if let text, before == nil {
            // The `App` framework stores a run under the ID `<kind>/<key>`, so also try `text` with each kind in front.
            let ids: [String] = [text] + kinds.map { "\($0)/\(text)" }
            listing.exactMatches = try matching(
                connection.query("SELECT \(columns) FROM \(table) WHERE id IN (\(list: ids)) ORDER BY id"))
        }
        var range: SQLQuery = "1 = 1"
        if let before {
            range =
                "created_at_ms <= \(before.startedAt) AND (created_at_ms < \(before.startedAt) OR id < \(before.id))"
        }
        if !wantsUnfinished,
            let oldest: Int64 = try connection.queryValue(
                """
                SELECT created_at_ms FROM \(table) WHERE \(range)
                ORDER BY created_at_ms DESC LIMIT 1 OFFSET \(Self.maxScannedRows)
                """)
        {
            range = "\(range) AND created_at_ms >= \(oldest)"
            listing.next = RunPosition(startedAt: oldest, id: "")
        }
        let hasKind: SQLQuery = kind.map { "name = \($0)" } ?? "1 = 1"
        let hasTenant: SQLQuery = tenant.map { "tenant = \($0)" } ?? "1 = 1"
        let hasPrefix: SQLQuery =
            idPrefix.map { "substr(id, 1, CAST(\($0.unicodeScalars.count) AS INTEGER)) = \($0)" } ?? "1 = 1"
        let hasText: SQLQuery = text.map { "lower(id) LIKE \(Self.pattern(containing: $0)) ESCAPE '!'" } ?? "1 = 1"
        let count: Int = !readsAllPages && status?.isUnfinished == true ? Self.maxDecodedRows : clampedLimit + 1
        let rows: [SQLRow] = try connection.query(
            """
            SELECT \(columns) FROM \(table) WHERE \(range) AND \(hasKind) AND \(hasTenant)
                AND \(hasPrefix) AND \(hasText) AND \(condition)
            ORDER BY created_at_ms DESC, id DESC LIMIT \(count)
            """)
        if rows.count == count, let last = rows.last {
            listing.next = try RunPosition(startedAt: last.decode("created_at_ms"), id: last.decode("id"))
        }
        listing.runs = try matching(rows)
        return RunListing(merging: [listing], for: self)
    }

    var clampedLimit: Int { min(max(limit, 1), Self.maxLimit) }

    private static func pattern(containing text: String) -> String {
        var pattern: String = "%"
        for scalar in text.unicodeScalars {
            if ["%", "_", "!"].contains(scalar) { pattern += "!" }
            pattern += scalar.isASCII ? String(scalar).lowercased() : String(scalar)
        }
        return pattern + "%"
    }
}
