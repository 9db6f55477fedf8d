struct MigrationScript: Sendable {
    /// The statements as they run within a transaction.
    private(set) var queries: [SQLQuery] = []
    /// The texts of the statements that change the schema.
    private(set) var schema: [String] = []
    private(set) var concurrentIndexes: [ConcurrentIndex] = []
    private(set) var effects: [SchemaEffect] = []
    private(set) var checksum: String = ""

    /// A migration without statements is a marker, whose only purpose can be to exclude older programs.
    var isAdditive: Bool { !effects.isEmpty && SchemaEffect.areAdditive(effects) }

    init(_ statements: [SQLQuery]) {
        var canonical: [String] = []
        for var query in statements {
            var tokens: [SQLToken] = SQLToken.split(query.sql)
            if let index = ConcurrentIndex(tokens), query.bindings.isEmpty, (try? query.validate()) != nil {
                concurrentIndexes.append(index)
                query = SQLQuery(stringLiteral: index.blockingSQL)
                tokens = SQLToken.split(index.blockingSQL)
            }
            queries.append(query)
            if query.definesSchema { schema.append(query.sql) }
            effects += Self.statements(in: tokens.filter { !$0.text.isEmpty }).map { SchemaEffect($0) }
            canonical.append(Self.canonicalText(of: tokens))
        }
        // FNV-1a, since it only has to notice mistakes.
        let hash: UInt64 = canonical.joined(separator: ";").utf8.reduce(0xcbf2_9ce4_8422_2325) {
            ($0 ^ UInt64($1)) &* 0x100_0000_01b3
        }
        checksum = String(hash, radix: 16)
    }

    /// Returns whether `recorded` has the statements of `schema`, however they are formatted.
    func hasSchema(_ recorded: [String]) -> Bool {
        schema.elementsEqual(recorded) {
            Self.canonicalText(of: SQLToken.split($0)) == Self.canonicalText(of: SQLToken.split($1))
        }
    }

    /// Splits the tokens at semicolons, except for those in the body of an SQLite trigger.
    private static func statements(in tokens: [SQLToken]) -> [ArraySlice<SQLToken>] {
        let parts: [ArraySlice<SQLToken>] = tokens.split { $0.text == ";" }
        let isTrigger: Bool = tokens.prefix(2).map(\.word) == ["CREATE", "TRIGGER"]
        guard isTrigger, let end = parts.firstIndex(where: { $0.first?.word == "END" }) else { return parts }
        return [parts[0]] + parts[(end + 1)...]
    }

    private static func canonicalText(of tokens: [SQLToken]) -> String {
        var words: [String] = []
        for token in tokens where !token.text.isEmpty && token.text != ";" {
            if token.text == "?", words.suffix(2) == ["?", ","] {
                // A bound list may have another length at each start.
                words.removeLast()
            } else if token.text.hasPrefix("$") {
                words += token.text.split(whereSeparator: \.isWhitespace).map(String.init)
            } else {
                words.append(token.text.hasSuffix("'") || token.text.hasSuffix("\"") ? token.text : token.word)
            }
        }
        return words.joined(separator: " ")
    }
}
