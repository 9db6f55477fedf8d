import ApusSQL

extension SQLToken {
    /// An identifier in uppercase, without its quotes.
    var name: String { word.filter { $0 != "\"" } }

    /// The number of a placeholder, from 0.
    var parameter: Int? { isPlaceholder ? Int(text.dropFirst()).map { $0 - 1 } : nil }
}

extension ArraySlice<SQLToken> {
    /// The columns after `SET`; nil for `SET (a, b) = …`.
    var assignedColumns: Set<String>? {
        guard let start = topLevelIndex(of: "SET") else { return nil }
        let names: [String] = self[(start + 1)...].split(at: ",").compactMap(\.first).map(\.name)
        return names.contains("(") ? nil : Set(names)
    }

    /// Returns the index of a word outside parentheses.
    func topLevelIndex(of word: String) -> Int? {
        var depth: Int = 0
        return firstIndex { token in
            depth += token.nesting
            return depth == 0 && token.word == word
        }
    }

    /// Returns the tokens between the parenthesis at `opening` and its match.
    func list(at opening: Int) -> Self? {
        guard indices.contains(opening), self[opening].text == "(" else { return nil }
        return self[opening...].topLevelIndex(of: ")").map { self[(opening + 1)..<$0] }
    }

    func split(at separator: String) -> [Self] {
        var depth: Int = 0
        return split { token in
            depth += token.text == "[" ? 1 : token.text == "]" ? -1 : token.nesting
            return depth == 0 && token.word == separator
        }
    }
}
