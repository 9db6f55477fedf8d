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
        guard topLevelIndex(of: "RETURNING", in: tokens) == nil, let start = topLevelIndex(of: "VALUES", in: tokens),
            let values = list(at: start + 1, in: tokens)
        else { return nil }
        let (head, tail) = (tokens[..<start], tokens[(values.endIndex + 1)...])
        let text = "\(text(of: head)) SELECT \(text(of: values)) FROM \(source) \(text(of: tail))"
        if tail.isEmpty { return (text, nil) }
        guard tail.first?.word == "ON", !tail.contains(where: \.isPlaceholder) else { return nil }
        if tail.last?.word == "NOTHING" { return (text, nil) }
        guard let opening = head.firstIndex(where: { $0.text == "(" }), let columns = list(at: opening, in: head),
            let target = list(at: tail.startIndex + 2, in: tail), let assigned = assignedColumns(in: tail)
        else { return nil }
        let unique = Set(split(target, at: ",").filter { $0.count == 1 }.compactMap(\.first).map(name))
        let keys = zip(split(columns, at: ","), split(values, at: ",")).compactMap { column, value -> Int? in
            guard let column = column.first.map(name), unique.contains(column), !assigned.contains(column) else {
                return nil
            }
            return value.count == 1 ? value.first.flatMap(parameter) : nil
        }
        return (text, keys)
    }

    /// `UPDATE … FROM` changes a row once, however many items match it, so the items must name different rows.
    private static func change(_ tokens: Tokens, _ source: String) -> (text: String, keys: [Int]?)? {
        guard let start = topLevelIndex(of: "WHERE", in: tokens) else { return nil }
        let end = topLevelIndex(of: "RETURNING", in: tokens) ?? tokens.endIndex
        guard start < end else { return nil }
        let (head, condition, returning) = (tokens[..<start], tokens[(start + 1)..<end], tokens[end...])
        let isUpdate = tokens.first?.word == "UPDATE"
        let join = isUpdate ? "FROM" : "USING"
        // With these words, an AND may not separate terms that all hold.
        guard ["OR", "CASE", "BETWEEN"].allSatisfy({ topLevelIndex(of: $0, in: condition) == nil }),
            topLevelIndex(of: join, in: head) == nil, !returning.contains(where: { $0.text == "*" }),
            let assigned = isUpdate ? assignedColumns(in: head) : []
        else { return nil }
        let keys = split(condition, at: "AND").map(Array.init).compactMap { term -> Int? in
            guard term.count == 3, term[1].text == "=", !term[0].isPlaceholder else { return nil }
            return assigned.contains(name(term[0])) ? nil : parameter(term[2])
        }
        let last = returning.isEmpty ? "" : ", \(items).apus_place"
        return ("\(text(of: head)) \(join) \(source) \(text(of: tokens[start...]))\(last)", keys)
    }

    /// Returns nil for `SET (a, b) = …`.
    private static func assignedColumns(in tokens: Tokens) -> Set<String>? {
        guard let start = topLevelIndex(of: "SET", in: tokens) else { return nil }
        let names = split(tokens[(start + 1)...], at: ",").compactMap(\.first).map(name)
        return names.contains("(") ? nil : Set(names)
    }

    private static func name(_ token: SQLToken) -> String { token.word.filter { $0 != "\"" } }

    private static func parameter(_ token: SQLToken) -> Int? {
        token.isPlaceholder ? Int(token.text.dropFirst()).map { $0 - 1 } : nil
    }

    /// Leaves comments out, since one at the end would swallow what is appended.
    private static func text(of tokens: Tokens) -> String {
        tokens.map { token in
            (token.space.isEmpty ? "" : " ") + (parameter(token).map { " \(items).apus_\($0 + 1)" } ?? token.text)
        }.joined()
    }

    /// Returns the index of a word outside parentheses.
    private static func topLevelIndex(of word: String, in tokens: Tokens) -> Int? {
        var depth = 0
        return tokens.firstIndex { token in
            depth += token.nesting
            return depth == 0 && token.word == word
        }
    }

    /// Returns the tokens between the parenthesis at `opening` and its match.
    private static func list(at opening: Int, in tokens: Tokens) -> Tokens? {
        guard tokens.indices.contains(opening), tokens[opening].text == "(" else { return nil }
        return topLevelIndex(of: ")", in: tokens[opening...]).map { tokens[(opening + 1)..<$0] }
    }

    private static func split(_ tokens: Tokens, at separator: String) -> [Tokens] {
        var depth = 0
        return tokens.split { token in
            depth += token.text == "[" ? 1 : token.text == "]" ? -1 : token.nesting
            return depth == 0 && token.word == separator
        }
    }
}
