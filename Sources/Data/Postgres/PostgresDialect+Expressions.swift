import ApusSQL

extension PostgresDialect {
    /// A call of `lower` or `upper`.
    private struct CaseCall {
        /// The token indices from its name to its closing parenthesis.
        let tokenRange: ClosedRange<Int>
        /// Whether its argument is made only of bound values and literals.
        let isOfValues: Bool
    }

    private static let textFunctions: Set<String> = ["TRIM", "LTRIM", "RTRIM", "REPLACE", "SUBSTR", "COALESCE", "CAST"]
    private static let comparisonWords: Set<String> = ["LIKE", "ILIKE", "NOT", "IN", "IS", "DISTINCT"]
    private static let alphabet: String = "abcdefghijklmnopqrstuvwxyz"

    /// Makes `lower` and `upper` treat a value as they treat the column beside it, and otherwise change only ASCII.
    ///
    /// A value has the database's locale, whereas a `TEXT` column has the collation "C". Calls on columns stay as they are, and no
    /// result gets an explicit collation, so indexes still match.
    mutating func alignCaseFunctions() {
        guard !["CREATE", "ALTER"].contains(word(at: 0)) else { return }
        for comparison in caseCallsByComparison() {
            let column: String? = comparison.first { !$0.isOfValues }.map { Self.text(of: tokens[$0.tokenRange]) }
            for call in comparison where call.isOfValues {
                let name: Int = call.tokenRange.lowerBound
                if let column {
                    // The parser takes the collation from both branches, and the planner then removes the first.
                    tokens[name + 1].text = "(CASE WHEN FALSE THEN \(column) ELSE "
                    tokens[call.tokenRange.upperBound].text = " END)"
                } else {
                    let cases: [String] = ["'\(Self.alphabet)'", "'\(Self.alphabet.uppercased())'"]
                    let pair: [String] = word(at: name) == "UPPER" ? cases : cases.reversed()
                    tokens[name].text = "translate"
                    tokens[call.tokenRange.upperBound].text = ", \(pair.joined(separator: ", ")))"
                }
            }
        }
    }

    /// Gives 64 bits to casts in results and assignments.
    ///
    /// In a condition or an order, an index may have the cast. In parentheses, it may be summed, and a sum of `BIGINT` divides
    /// differently.
    mutating func widenCasts() {
        guard ["SELECT", "WITH", "INSERT", "UPDATE", "DELETE"].contains(word(at: 0)) else { return }
        var depth: Int = 0
        var isResult: Bool = false
        for index in tokens.indices {
            depth += tokens[index].nesting
            guard depth == 0 else { continue }
            if ["SELECT", "SET", "RETURNING"].contains(word(at: index)) { isResult = true }
            if ["FROM", "WHERE", "CONFLICT"].contains(word(at: index)) { isResult = false }
            guard isResult, word(at: index) == "CAST", let end = closingParenthesis(after: index),
                word(at: end - 2) == "AS", word(at: end - 1) != "TEXT", let type = Self.columnTypes[word(at: end - 1)]
            else { continue }
            tokens[end - 1].text = type
        }
    }

    /// Returns the outermost calls, grouped where only operators and values separate them, so that they have the same scope.
    private func caseCallsByComparison() -> [[CaseCall]] {
        var comparisons: [[CaseCall]] = [[]]
        var index: Int = 0
        while index < tokens.count {
            let name: String = word(at: index)
            if name == "LOWER" || name == "UPPER", word(at: index - 1) != ".",
                let end = closingParenthesis(after: index)
            {
                let isOfValues: Bool = ((index + 2)..<end).allSatisfy(isPartOfValue)
                comparisons[comparisons.count - 1].append(CaseCall(tokenRange: index...end, isOfValues: isOfValues))
                index = end
            } else if name == ")" || Self.isName(tokens[index]) && !Self.comparisonWords.contains(name) {
                if comparisons.last?.isEmpty == false { comparisons.append([]) }
            }
            index += 1
        }
        return comparisons
    }

    /// Unknown functions do not count, since they may return a range, whose bounds `lower` and `upper` also give.
    private func isPartOfValue(_ index: Int) -> Bool {
        let name: String = word(at: index)
        if word(at: index + 1) == "(", Self.textFunctions.contains(name) { return true }
        if name == "TEXT" { return ["AS", ":"].contains(word(at: index - 1)) }
        return !Self.isName(tokens[index]) || name == "NULL" || name == "AS"
    }

    /// Returns nil unless a parenthesis opens right after `place`, and closes.
    private func closingParenthesis(after index: Int) -> Int? {
        guard word(at: index + 1) == "(" else { return nil }
        var depth: Int = 0
        return tokens[(index + 1)...].firstIndex { token in
            depth += token.nesting
            return depth == 0
        }
    }

    private static func isName(_ token: SQLToken) -> Bool {
        guard let first = token.text.utf8.first, token.text.utf8.last != UInt8(ascii: "'") else { return false }
        let character: Character = Character(Unicode.Scalar(first))
        return !character.isASCII || character.isLetter || character == "_" || character == "\""
    }
}
