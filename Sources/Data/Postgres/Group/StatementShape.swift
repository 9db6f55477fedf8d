import ApusSQL

/// What the text of a statement shows about its effect, as far as a rehearsal needs to know.
///
/// It accepts only simple shapes, which docs/guides/data/postgresql.md lists. Names are in uppercase, without quotes.
enum StatementShape {
    /// An `INSERT … VALUES`.
    struct Insertion {
        let table: String
        /// Nil if the statement names none.
        let columns: [String]?
        let rows: Int
        /// For one row with `ON CONFLICT DO NOTHING`: the index of the binding that each value consists of, if it does.
        let bindingsUnlessConflict: [Int?]?
        /// Whether it has one row, of nothing but bindings, and no `ON CONFLICT`.
        let isOneBoundRow: Bool
        /// Whether its values call a function, which may write to any table.
        let callsFunctions: Bool
    }

    /// An `UPDATE` or a `DELETE`, whose count is that of the rows that meet its condition.
    struct Change {
        let filter: RowFilter
        /// Nil for a `DELETE`.
        let assigned: Set<String>?
        /// Whether its assignments call a function.
        let callsFunctions: Bool
    }

    /// A `SELECT` from one table without functions. If its condition could be that of a write, it returns each row that meets it.
    struct Selection {
        let filter: RowFilter
        /// The words of its results and its condition; nil if they may stand for all columns.
        let mentioned: Set<String>?
    }

    case read(Selection?)
    case insertion(Insertion)
    case change(Change)
    case other

    private typealias Tokens = ArraySlice<SQLToken>

    private static let harmlessBeforeParenthesis: Set<String> = [
        "IN", "AND", "OR", "NOT", "ANY", "CAST", "COALESCE", "LOWER", "UPPER",
    ]

    /// The table that it writes, as the statement spells it.
    var table: String? {
        switch self {
        case .insertion(let insertion): insertion.table
        case .change(let change): change.filter.table
        case .read, .other: nil
        }
    }

    init(of query: SQLQuery) {
        let tokens: Tokens = SQLToken.split(query.sql { "$\($0)" }).filter { !$0.text.isEmpty }[...]
        let words: [String] = tokens.map(\.word)
        // A placeholder in quotes is an error, and a literal one would be taken for a binding.
        guard tokens.count(where: \.isPlaceholder) == query.bindings.count, !words.contains("RETURNING") else {
            self = .other
            return
        }
        switch words.first {
        case "SELECT":
            let locks: Bool = zip(words, words.dropFirst()).contains {
                $0 == "FOR" && ["UPDATE", "SHARE", "NO", "KEY"].contains($1)
            }
            self = locks ? .other : .read(Self.selection(tokens))
        case "INSERT": self = Self.insertion(tokens).map(Self.insertion) ?? .other
        case "UPDATE", "DELETE": self = Self.change(tokens).map(Self.change) ?? .other
        default: self = .other
        }
    }

    private static func insertion(_ tokens: Tokens) -> Insertion? {
        guard tokens.count > 4, tokens[1].word == "INTO", let start = tokens.topLevelIndex(of: "VALUES") else {
            return nil
        }
        let columns: Tokens? = tokens.list(at: 3)
        guard start == (columns?.endIndex ?? 2) + 1 else { return nil }
        var rows: [Tokens] = []
        var end: Int = start
        repeat {
            guard let row = tokens.list(at: end + 1) else { return nil }
            rows.append(row)
            end = row.endIndex + 1
        } while tokens[end...].first?.text == ","
        let tail: Tokens = tokens[end...]
        var bindings: [Int?]?
        if !tail.isEmpty {
            let action: Tokens = tail[
                (tail.list(at: end + 2).map { $0.endIndex + 1 } ?? min(end + 2, tail.endIndex))...]
            guard rows.count == 1, tail.prefix(2).map(\.word) == ["ON", "CONFLICT"],
                action.map(\.word) == ["DO", "NOTHING"]
            else { return nil }
            bindings = rows[0].split(at: ",").map { $0.count == 1 ? $0.first?.parameter : nil }
        }
        return Insertion(
            table: tokens[2].text, columns: columns?.filter { $0.text != "," }.map(\.name), rows: rows.count,
            bindingsUnlessConflict: bindings,
            isOneBoundRow: rows.count == 1 && tail.isEmpty && rows[0].allSatisfy { $0.isPlaceholder || $0.text == "," },
            callsFunctions: rows.contains(where: callsFunctions))
    }

    private static func change(_ tokens: Tokens) -> Change? {
        let isUpdate: Bool = tokens[0].word == "UPDATE"
        guard let start = tokens.topLevelIndex(of: "WHERE"), start >= 3,
            isUpdate ? tokens[2].word == "SET" : tokens[1].word == "FROM" && start == 3
        else { return nil }
        let head: Tokens = tokens[..<start]
        let assigned: Set<String>? = isUpdate ? head.assignedColumns : nil
        guard !isUpdate || assigned != nil && head.topLevelIndex(of: "FROM") == nil,
            let filter = RowFilter(of: tokens[isUpdate ? 1 : 2], head: head, condition: tokens[(start + 1)...])
        else { return nil }
        return Change(filter: filter, assigned: assigned, callsFunctions: callsFunctions(head))
    }

    private static func selection(_ tokens: Tokens) -> Selection? {
        guard let start = tokens.topLevelIndex(of: "WHERE"), start >= 4, tokens[start - 2].word == "FROM" else {
            return nil
        }
        let results: Set<String> = Set(tokens[1..<start - 2].map(\.name))
        // With any of these, the number of results may differ from that of the rows.
        guard results.isDisjoint(with: ["(", ".", "DISTINCT", "INTO", "SELECT", "FROM"]),
            let filter = RowFilter(of: tokens[start - 1], head: tokens[..<start], condition: tokens[(start + 1)...])
        else { return nil }
        let mayMentionAll: Bool = filter.mayMentionAll || !results.isDisjoint(with: ["*", tokens[start - 1].name])
        return Selection(filter: filter, mentioned: mayMentionAll ? nil : results.union(filter.mentioned))
    }

    static func callsFunctions(_ tokens: ArraySlice<SQLToken>) -> Bool {
        zip(tokens, tokens.dropFirst()).contains { name, next in
            guard next.text == "(", let first = name.text.first else { return false }
            return (first.isLetter || first == "_" || first == "\"") && !harmlessBeforeParenthesis.contains(name.word)
        }
    }
}
