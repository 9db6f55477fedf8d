import ApusPatterns

/// A precedence-climbing parser that checks types as it goes.
struct QueryParser {
    var scanner: QueryScanner
    var nesting = 0
    /// The values of `step()` and `range()` in milliseconds; nil before the query is evaluated.
    var steps: (interval: Int64, range: Int64)?
    /// Whether a duration could not be computed because `steps` is nil.
    var needsSteps: Bool = false

    init(_ text: String) throws(QueryError) {
        guard text.utf8.count <= QueryLimits.maxQueryBytes else {
            throw QueryError(.limit, "the query has more than \(QueryLimits.maxQueryBytes) bytes")
        }
        scanner = QueryScanner(text)
    }

    mutating func query() throws(QueryError) -> QueryNode {
        let node = try expression()
        guard scanner.peek() == nil else { throw leftOver(expected: "an operator or the end") }
        return node
    }

    mutating func expression(minimum: Int = 0) throws(QueryError) -> QueryNode {
        nesting += 1
        defer { nesting -= 1 }
        guard nesting <= QueryLimits.maxDepth else { throw tooDeep }
        var left = try unary()
        while true {
            let start = scanner.start()
            guard let sign = binaryOperator(), sign.precedence >= minimum else {
                scanner.index = start
                return left
            }
            let matching = try modifiers()
            let right = try expression(minimum: sign.precedence + (sign == .power ? 0 : 1))
            if let message = sign.validationError(left: left.type, right: right.type, matching) {
                throw scanner.error(message, at: start)
            }
            let type: Query.ValueType = left.type == .scalar && right.type == .scalar ? .scalar : .vector
            left = try node(.binary(sign, left, right, matching), type, over: [left, right])
        }
    }

    func node(_ kind: QueryNode.Kind, _ type: Query.ValueType, over parts: [QueryNode] = []) throws(QueryError)
        -> QueryNode
    {
        let depth = (parts.map(\.depth).max() ?? 0) + 1
        guard depth <= QueryLimits.maxDepth else { throw tooDeep }
        return QueryNode(kind: kind, type: type, depth: depth)
    }

    /// Returns the error for text that follows a complete expression and is not an operator.
    mutating func leftOver(expected: String) -> QueryError {
        var ahead = scanner
        let words = ["and", "or", "unless", "offset", "by", "without"]
        var hint = ""
        if let word = ahead.name() {
            hint =
                ["by", "without"].contains(word.lowercased())
                ? "; only an aggregation such as sum(…) can be grouped" : EditDistance.hint(for: word, among: words)
        } else if let meant = [("=", "=="), ("&", "and"), ("|", "or")].first(where: { ahead.skip($0.0) }) {
            hint = "; did you mean '\(meant.1)'?"
        }
        return scanner.unexpected(expected, hint: hint)
    }

    var tooDeep: QueryError {
        var error = scanner.error("nested more than \(QueryLimits.maxDepth) levels deep", at: scanner.index)
        error.code = .limit
        return error
    }

    mutating func binaryOperator() -> BinaryOperator? {
        BinaryOperator.allCases.first {
            Labels.isLabelName($0.rawValue) ? scanner.skip(keyword: $0.rawValue) : scanner.skip($0.rawValue)
        }
    }

    private mutating func modifiers() throws(QueryError) -> VectorMatching {
        var matching = VectorMatching(returnsBool: scanner.skip(keyword: "bool"))
        guard let grouping = try grouping(keep: "on", drop: "ignoring") else { return matching }
        matching.grouping = grouping
        matching.manySide =
            scanner.skip(keyword: "group_left") ? .left : scanner.skip(keyword: "group_right") ? .right : nil
        if matching.manySide != nil, scanner.peek() == UInt8(ascii: "(") { matching.included = try labelList() }
        return matching
    }

    mutating func grouping(keep: String, drop: String) throws(QueryError) -> Grouping? {
        if scanner.skip(keyword: keep) { return Grouping(keeps: true, names: try labelList()) }
        return scanner.skip(keyword: drop) ? Grouping(keeps: false, names: try labelList()) : nil
    }

    private mutating func labelList() throws(QueryError) -> [String] {
        var names: [String] = []
        try scanner.expect("(")
        while !scanner.skip(")") {
            names.append(try scanner.labelName())
            if scanner.peek() != UInt8(ascii: ")") { try scanner.expect(",", "',' or ')'") }
        }
        return names
    }

    private mutating func unary() throws(QueryError) -> QueryNode {
        let start = scanner.start()
        let negates = scanner.skip("-")
        guard negates || scanner.skip("+") else { return try postfixed() }
        let operand = try expression(minimum: BinaryOperator.power.precedence)
        guard operand.type == .scalar || operand.type == .vector else {
            throw scanner.error("a sign needs a scalar or an instant vector, not a \(operand.type.rawValue)", at: start)
        }
        return negates ? try node(.negation(operand), operand.type, over: [operand]) : operand
    }

    private mutating func postfixed() throws(QueryError) -> QueryNode {
        var isBare = !scanner.skip("(")
        var result = isBare ? try primary() : try expression()
        guard isBare || scanner.skip(")") else { throw leftOver(expected: "')'") }
        while true {
            let start = scanner.start()
            if scanner.skip("[") {
                result = try bracketed(result, isBare: isBare, at: start)
                isBare = true
            } else if let shift = try shift() {
                result.kind = try shifted(isBare ? result.kind : nil, by: shift, at: start)
            } else {
                return result
            }
        }
    }

    private mutating func bracketed(_ inner: QueryNode, isBare: Bool, at start: Int) throws(QueryError) -> QueryNode {
        let length = try length()
        if scanner.skip(":") {
            let step = scanner.peek() == UInt8(ascii: "]") ? nil : try self.length()
            try scanner.expect("]")
            guard inner.type == .vector else {
                throw scanner.error("a subquery needs an instant vector, not a \(inner.type.rawValue)", at: start)
            }
            return try node(.subquery(inner, milliseconds: length, step: step, .init()), .matrix, over: [inner])
        }
        try scanner.expect("]")
        guard isBare, case .selector(let matchers, let shift) = inner.kind else {
            let subquery = "[\(PrometheusDuration.text(milliseconds: length)):]"
            throw scanner.error("only a selector has a range; did you mean the subquery \(subquery)?", at: start)
        }
        guard shift.offset == nil, shift.anchor == nil else {
            throw scanner.error("the range comes before offset and @", at: start)
        }
        return try node(.range(matchers, milliseconds: length, shift), .matrix)
    }

    private mutating func shift() throws(QueryError) -> QueryNode.Shift? {
        if scanner.skip(keyword: "offset") { return .init(offset: try offset()) }
        guard scanner.skip("@") else { return nil }
        for (word, anchor) in [("start", QueryNode.Shift.Anchor.start), ("end", .end)] where scanner.skip(keyword: word)
        {
            try scanner.expect("(")
            try scanner.expect(")")
            return .init(anchor: anchor)
        }
        let start = scanner.start()
        let factor: Double = scanner.skip("-") ? -1000 : 1000
        _ = scanner.skip("+")
        guard let time = try scanner.number().flatMap({ Int64(exactly: ($0 * factor).rounded()) }),
            QueryLimits.times.contains(time)
        else { throw scanner.error("@ needs a Unix time in seconds, start() or end()", at: start) }
        return .init(anchor: .time(time))
    }

    private func shifted(_ kind: QueryNode.Kind?, by new: QueryNode.Shift, at start: Int) throws(QueryError)
        -> QueryNode.Kind
    {
        func merged(_ old: QueryNode.Shift) throws(QueryError) -> QueryNode.Shift {
            guard old.offset == nil || new.offset == nil, old.anchor == nil || new.anchor == nil else {
                throw scanner.error("offset and @ may each be given once", at: start)
            }
            return .init(offset: old.offset ?? new.offset, anchor: old.anchor ?? new.anchor)
        }
        switch kind {
        case .selector(let matchers, let old): return .selector(matchers, try merged(old))
        case .range(let matchers, let length, let old): return .range(matchers, milliseconds: length, try merged(old))
        case .subquery(let inner, let length, let step, let old):
            return .subquery(inner, milliseconds: length, step: step, try merged(old))
        default: throw scanner.error("offset and @ must follow a selector or a subquery", at: start)
        }
    }
}
