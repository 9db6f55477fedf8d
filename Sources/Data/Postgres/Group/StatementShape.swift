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
        /// Whether its values call a function, which may write to any table.
        let callsFunctions: Bool
    }

    /// An `UPDATE` or a `DELETE`, whose count is that of the rows that meet its condition.
    struct Change {
        let table: String
        /// Nil for a `DELETE`.
        let assigned: Set<String>?
        /// The words of the condition, which include its columns.
        let mentioned: Set<String>
        /// Whether the condition names the whole row, or a system column that every update changes.
        let mayMentionAll: Bool
        /// Whether its assignments call a function.
        let callsFunctions: Bool
        /// The text of the query for the count, up to the binding `firstBinding` of the statement.
        let countHead: String
        let firstBinding: Int
    }

    case read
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
        case .change(let change): change.table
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
            self = locks ? .other : .read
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
            bindingsUnlessConflict: bindings, callsFunctions: rows.contains(where: callsFunctions))
    }

    private static func change(_ tokens: Tokens) -> Change? {
        let isUpdate: Bool = tokens[0].word == "UPDATE"
        guard let start = tokens.topLevelIndex(of: "WHERE"), start >= 3,
            isUpdate ? tokens[2].word == "SET" : tokens[1].word == "FROM" && start == 3
        else { return nil }
        let head: Tokens = tokens[..<start]
        let condition: Tokens = tokens[(start + 1)...]
        // A subquery or a function may depend on the body's earlier writes, or on chance.
        let mentioned: Set<String> = Set(condition.map(\.name))
        guard !callsFunctions(condition), mentioned.isDisjoint(with: ["SELECT", "TABLE", "CURRENT", ";"]) else {
            return nil
        }
        let assigned: Set<String>? = isUpdate ? head.assignedColumns : nil
        guard !isUpdate || assigned != nil && head.topLevelIndex(of: "FROM") == nil else { return nil }
        let table: String = tokens[isUpdate ? 1 : 2].text
        let lead: Tokens = condition.prefix { !$0.isPlaceholder }
        let space: String = condition.dropFirst(lead.count).first?.space ?? ""
        return Change(
            table: table, assigned: assigned, mentioned: mentioned,
            mayMentionAll: !mentioned.isDisjoint(with: [
                tokens[isUpdate ? 1 : 2].name, "XMIN", "XMAX", "CMIN", "CMAX", "CTID",
            ]),
            callsFunctions: callsFunctions(head),
            countHead: "SELECT count(*) FROM \(table) WHERE " + PostgresDialect.text(of: lead) + space,
            firstBinding: head.count(where: \.isPlaceholder))
    }

    private static func callsFunctions(_ tokens: Tokens) -> Bool {
        zip(tokens, tokens.dropFirst()).contains { name, next in
            guard next.text == "(", let first = name.text.first else { return false }
            return (first.isLetter || first == "_" || first == "\"") && !harmlessBeforeParenthesis.contains(name.word)
        }
    }
}
