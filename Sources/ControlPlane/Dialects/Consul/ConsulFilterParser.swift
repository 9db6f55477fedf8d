import ApusJSON

/// Reads a `ConsulFilter` by recursive descent: `not` binds tighter than `and`, and that tighter than `or`.
struct ConsulFilterParser {
    static let maximumDepth = 32

    private var rest: Substring

    init(_ text: String) {
        rest = text[...]
    }

    mutating func parse() throws -> ConsulFilter {
        let filter = try expression(depth: 0)
        guard rest.isEmpty else { throw expected("\"and\" or \"or\"") }
        return filter
    }

    private mutating func expression(depth: Int) throws -> ConsulFilter {
        var alternatives: [ConsulFilter] = []
        repeat {
            var terms: [ConsulFilter] = []
            repeat { terms.append(try term(depth: depth)) } while take("and")
            alternatives.append(.all(terms))
        } while take("or")
        return .any(alternatives)
    }

    private mutating func term(depth: Int) throws -> ConsulFilter {
        guard depth < Self.maximumDepth else { throw expected("at most \(Self.maximumDepth) levels") }
        if take("not") { return .not(try term(depth: depth + 1)) }
        guard take("(") else { return try comparison() }
        let inner = try expression(depth: depth + 1)
        guard take(")") else { throw expected("\")\"") }
        return inner
    }

    private mutating func comparison() throws -> ConsulFilter {
        let left = try operand()
        if take("==") { return .equals(left, try value()) }
        if take("!=") { return .not(.equals(left, try value())) }
        let (isState, isNegated) = (take("is"), take("not"))
        let filter: ConsulFilter
        if isState {
            guard take("empty") else { throw expected("\"empty\"") }
            filter = .isEmpty(left)
        } else if take("in") {
            filter = .contains(try operand(), left.joined(separator: "."))
        } else if take("contains") {
            filter = .contains(left, try value())
        } else {
            throw take("matches") ? Problem.notSupported("\"matches\" in a filter") : expected("an operator")
        }
        return isNegated ? .not(filter) : filter
    }

    private mutating func value() throws -> String { try operand().joined(separator: ".") }

    /// A quoted text, or the parts of `a.b["c"]`.
    private mutating func operand() throws -> [String] {
        if let text = try quoted() { return [text] }
        var parts: [String] = []
        while true {
            let word = rest.prefix(while: Self.isOfWord)
            rest = rest[word.endIndex...]
            parts += word.split(separator: ".").map(String.init)
            guard !parts.isEmpty else { throw expected("a selector or a value") }
            guard take("[") else { return parts }
            guard let name = try quoted(), take("]") else { throw expected("a quoted name and \"]\"") }
            parts.append(name)
        }
    }

    private mutating func quoted() throws -> String? {
        guard let quote: Character = take("\"") ? "\"" : take("`") ? "`" : nil else { return nil }
        var text = ""
        while let next = rest.popFirst() {
            if next == quote { return text }
            text.append(next == "\\" && quote == "\"" ? rest.popFirst() ?? next : next)
        }
        throw expected("a closing quote")
    }

    private mutating func take(_ token: String) -> Bool {
        rest = rest.drop(while: \.isWhitespace)
        let next = token.allSatisfy(\.isLetter) ? rest.prefix(while: Self.isOfWord) : rest.prefix(token.count)
        if next == token { rest = rest[next.endIndex...] }
        return next == token
    }

    private static func isOfWord(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || "._-/".contains(character)
    }

    private func expected(_ what: String) -> Problem {
        .badRequest("Invalid filter: expected \(what) at \(rest.isEmpty ? "the end" : "\"\(rest.prefix(20))\"").")
    }
}
