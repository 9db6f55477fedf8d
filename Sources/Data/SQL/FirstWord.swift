package struct FirstWord {
    private static let usual = ["SELECT", "UPDATE", "INSERT", "DELETE"]

    package let word: String

    /// Whether the statement would take control of the transaction from the code that commits it.
    var isTransactionControl: Bool {
        switch word {
        case "BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT", "SAVEPOINT", "RELEASE", "ATTACH", "DETACH",
            "VACUUM":
            true
        default: false
        }
    }

    package var isSchemaChange: Bool { word == "CREATE" || word == "DROP" || word == "ALTER" }

    /// A fast path for common statements. Scanning by `Character` costs as much as running them.
    init?(usualIn start: String) {
        guard let usual = Self.usual.first(where: { start.utf8.starts(with: $0.utf8) }) else { return nil }
        word = usual
    }

    init(of sql: String) {
        var rest = sql[...]
        while true {
            rest = rest.drop { $0.isWhitespace || $0 == ";" }
            if rest.hasPrefix("--") {
                rest = rest.drop { !$0.isNewline }
            } else if rest.hasPrefix("/*") {
                guard let end = rest.firstRange(of: "*/") else { break }
                rest = rest[end.upperBound...]
            } else {
                break
            }
        }
        word = rest.prefix { $0.isLetter }.uppercased()
    }
}

extension SQLQuery {
    /// Performs the checks that every engine needs before it runs a statement.
    @discardableResult
    package func admit(afterFailure: Bool = false) throws(SQLError) -> FirstWord {
        guard !afterFailure else {
            throw SQLError(.transactionFailed, "an earlier statement of this transaction failed", sql: sql)
        }
        try validate()
        SQLSpan.note(self)
        let word = firstWord
        guard !word.isTransactionControl else {
            throw SQLError(.misuse, "transaction control statements are not allowed; use transaction(_:)", sql: sql)
        }
        return word
    }
}
