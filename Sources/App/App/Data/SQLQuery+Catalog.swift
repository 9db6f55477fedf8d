extension SQLQuery.StringInterpolation {
    /// Appends SQL that the database's own catalog has produced. It may contain question marks.
    mutating func appendInterpolation(verbatim text: String) {
        appendInterpolation(SQLQuery(stringLiteral: text))
    }

    mutating func appendInterpolation(quoted name: String) { appendInterpolation(quoted: [name]) }

    mutating func appendInterpolation(quoted names: [String]) {
        let escaped: [String] = names.map { $0.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() }
        appendInterpolation(verbatim: escaped.map { "\"\($0)\"" }.joined(separator: ", "))
    }
}

extension SQLQuery {
    init(joining parts: [SQLQuery], with separator: String) {
        self = parts.dropFirst().reduce(parts.first ?? "") { "\($0)\(verbatim: separator)\($1)" }
    }

    /// Returns a text as a literal, for DDL, which cannot have parameters.
    static func literal(_ text: String) -> SQLQuery {
        "'\(verbatim: text.unicodeScalars.map { $0 == "'" ? "''" : String($0) }.joined())'"
    }
}

extension SQLConnection {
    package func strings(_ statement: SQLQuery) throws -> [String] {
        // These lists of names and IDs are needed whole, such as that of the products of a large catalog.
        try query(statement.withoutResultLimit).map { try $0.decode(at: 0) }
    }
}
