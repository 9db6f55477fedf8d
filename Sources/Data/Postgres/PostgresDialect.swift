import ApusSQL

/// Gives a statement on PostgreSQL the meaning that it has on SQLite, where docs/guides/data/sql.md promises that.
struct PostgresDialect {
    static let columnTypes = [
        "BLOB": "BYTEA", "INTEGER": "BIGINT", "REAL": "DOUBLE PRECISION", "TEXT": "TEXT COLLATE \"C\"",
    ]

    var tokens: [SQLToken]

    /// - Parameter widensCasts: false gives the text to try if the server rejects the other, as it does for a cast of a `BOOLEAN`.
    /// - Throws: `SQLError.Code.misuse` for a value inside quotes or a comment.
    static func text(of query: SQLQuery, widensCasts: Bool = true) throws(SQLError) -> String {
        var statement = PostgresDialect(tokens: SQLToken.split(query.sql { "$\($0)" }))
        let found = statement.tokens.count { $0.isPlaceholder }
        guard found >= query.bindings.count else {
            throw SQLError(.misuse, "\(found) placeholders for \(query.bindings.count) bindings", sql: query.sql)
        }
        statement.replaceEmptyLists()
        statement.replaceColumnTypes()
        if widensCasts { statement.widenCasts() }
        statement.alignCaseFunctions()
        return text(of: statement.tokens[...])
    }

    static func text(of tokens: ArraySlice<SQLToken>) -> String { tokens.map { $0.space + $0.text }.joined() }

    /// A subquery's NULL has the type text, which cannot be compared with numbers; an empty array takes any type.
    private mutating func replaceEmptyLists() {
        let pattern = SQLToken.split("IN (\(SQLQuery.emptyList))").map(\.word)
        while let range = tokens.map(\.word).firstRange(of: pattern) {
            let isNegated = word(at: range.lowerBound - 1) == "NOT"
            let start = range.lowerBound - (isNegated ? 1 : 0)
            tokens[start..<range.upperBound] = [SQLToken(space: " ", text: isNegated ? "<> ALL('{}')" : "= ANY('{}')")]
        }
    }

    private mutating func replaceColumnTypes() {
        guard ["CREATE", "ALTER"].contains(word(at: 0)), (1...2).contains(where: { word(at: $0) == "TABLE" }) else {
            return
        }
        let isNew = word(at: 0) == "CREATE"
        var depth = 0
        for index in tokens.indices {
            depth += tokens[index].nesting
            if isNew, depth == 0, word(at: index) == "AS" { return }
            // A type follows the name of its column, and that follows one of these.
            let openers = isNew ? ["(", ","] : ["ADD", "COLUMN", "EXISTS"]
            guard depth == (isNew ? 1 : 0), openers.contains(word(at: index - 2)),
                !["COLUMN", "CONSTRAINT", "LIKE"].contains(word(at: index - 1)),
                !["[", "ARRAY"].contains(word(at: index + 1)), !hasCollation(after: index),
                let type = Self.columnTypes[word(at: index)]
            else { continue }
            tokens[index].text = type
        }
    }

    private func hasCollation(after index: Int) -> Bool {
        var depth = 0
        for token in tokens[index...] {
            depth += token.nesting
            if depth < 0 || depth == 0 && token.text == "," { break }
            if depth == 0, token.word == "COLLATE" { return true }
        }
        return false
    }

    func word(at index: Int) -> String { tokens.indices.contains(index) ? tokens[index].word : "" }
}
