import ApusSQL

/// Turns a statement for one item into a statement for arrays of items, where both have the same effect.
///
/// It accepts only simple shapes, which docs/guides/data/postgresql.md lists. The server is the second check: a rewritten text that it cannot
/// prepare is not used.
struct ArrayRewrite {
    /// The alias of the table of items. Its columns are `apus_1`, `apus_2`… for the parameters, and `apus_place` from 1.
    static let items = "apus_each"

    let text: String
    /// The parameters, from 0, in which items must differ so that no two of them change the same row. Nil if they need not.
    let keys: [Int]?

    /// - Parameters:
    ///   - statement: with the parameters `$1`, `$2`…
    ///   - source: a `FROM` item with the alias `items`.
    init?(_ statement: String, source: String) {
        let tokens = SQLToken.split(statement).filter { !$0.text.isEmpty }[...]
        let kind = tokens.first?.word
        // A subquery of a writing statement would not see what the earlier items have written.
        guard kind == "SELECT" || !tokens.contains(where: { ["SELECT", "TABLE"].contains($0.word) }) else { return nil }
        let rewritten: (text: String, keys: [Int]?)? =
            switch kind {
            case "SELECT": (Self.select(tokens, source), nil)
            case "INSERT": Self.insert(tokens, source)
            case "UPDATE", "DELETE": Self.change(tokens, source)
            default: nil
            }
        guard let rewritten else { return nil }
        (text, keys) = rewritten
    }

    private typealias Tokens = ArraySlice<SQLToken>

    /// `OFFSET 0` keeps the planner from merging the statement into a join, so it has the plan and the order that it has alone.
    private static func select(_ tokens: Tokens, _ source: String) -> String {
        """
        SELECT apus_rows.*, \(items).apus_place FROM \(source),
        LATERAL (SELECT * FROM (\(text(of: tokens))) AS apus_one OFFSET 0) AS apus_rows
        """
    }

    private static func insert(_ tokens: Tokens, _ source: String) -> (text: String, keys: [Int]?)? {
        // RETURNING cannot name the item that a row came from.
        guard tokens.topLevelIndex(of: "RETURNING") == nil, let start = tokens.topLevelIndex(of: "VALUES"),
            let values = tokens.list(at: start + 1)
        else { return nil }
        let (head, tail) = (tokens[..<start], tokens[(values.endIndex + 1)...])
        let text = "\(text(of: head)) SELECT \(text(of: values)) FROM \(source) \(text(of: tail))"
        if tail.isEmpty { return (text, nil) }
        guard tail.first?.word == "ON", !tail.contains(where: \.isPlaceholder) else { return nil }
        if tail.last?.word == "NOTHING" { return (text, nil) }
        guard let opening = head.firstIndex(where: { $0.text == "(" }), let columns = head.list(at: opening),
            let target = tail.list(at: tail.startIndex + 2), let assigned = tail.assignedColumns
        else { return nil }
        let unique = Set(target.split(at: ",").filter { $0.count == 1 }.compactMap(\.first).map(\.name))
        let keys = zip(columns.split(at: ","), values.split(at: ",")).compactMap { column, value -> Int? in
            guard let column = column.first.map(\.name), unique.contains(column), !assigned.contains(column) else {
                return nil
            }
            return value.count == 1 ? value.first?.parameter : nil
        }
        return (text, keys)
    }

    /// `UPDATE … FROM` changes a row once, however many items match it, so the items must name different rows.
    private static func change(_ tokens: Tokens, _ source: String) -> (text: String, keys: [Int]?)? {
        guard let start = tokens.topLevelIndex(of: "WHERE") else { return nil }
        let end = tokens.topLevelIndex(of: "RETURNING") ?? tokens.endIndex
        guard start < end else { return nil }
        let (head, condition, returning) = (tokens[..<start], tokens[(start + 1)..<end], tokens[end...])
        let isUpdate = tokens.first?.word == "UPDATE"
        let join = isUpdate ? "FROM" : "USING"
        // With these words, an AND may not separate terms that all hold.
        guard ["OR", "CASE", "BETWEEN"].allSatisfy({ condition.topLevelIndex(of: $0) == nil }),
            head.topLevelIndex(of: join) == nil, !returning.contains(where: { $0.text == "*" }),
            let assigned = isUpdate ? head.assignedColumns : []
        else { return nil }
        let keys = condition.split(at: "AND").map(Array.init).compactMap { term -> Int? in
            guard term.count == 3, term[1].text == "=", !term[0].isPlaceholder else { return nil }
            return assigned.contains(term[0].name) ? nil : term[2].parameter
        }
        let last = returning.isEmpty ? "" : ", \(items).apus_place"
        return ("\(text(of: head)) \(join) \(source) \(text(of: tokens[start...]))\(last)", keys)
    }

    /// Leaves comments out, since one at the end would swallow what is appended.
    private static func text(of tokens: Tokens) -> String {
        tokens.map { token in
            (token.space.isEmpty ? "" : " ") + (token.parameter.map { " \(items).apus_\($0 + 1)" } ?? token.text)
        }.joined()
    }
}
