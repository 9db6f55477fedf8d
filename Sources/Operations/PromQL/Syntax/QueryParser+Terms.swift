import ApusPatterns

extension QueryParser {
    private static let reserved = ["bool", "on", "ignoring", "group_left", "group_right", "atan2"]

    mutating func primary() throws(QueryError) -> QueryNode {
        if let value = try scanner.number() { return try node(.number(value), .scalar) }
        if let text = try scanner.string() { return try node(.string(text), .string) }
        let start = scanner.start()
        let name = scanner.name()
        guard name != nil || scanner.peek() == UInt8(ascii: "{") else { throw scanner.unexpected("an expression") }
        if let name {
            guard !Self.reserved.contains(name.lowercased()) else {
                throw scanner.error(
                    "'\(name)' does not belong here: a + bool on (…) group_left (…) b is the order", at: start)
            }
            let grouping = try grouping(keep: "by", drop: "without")
            if grouping != nil || scanner.peek() == UInt8(ascii: "(") {
                if let aggregator = Aggregator(rawValue: name.lowercased()) {
                    return try aggregation(aggregator, grouping, at: start)
                }
                guard grouping != nil else { return try call(name, at: start) }
                let hint = EditDistance.hint(for: name, among: Aggregator.allCases.map(\.rawValue))
                throw scanner.error("'\(name)' is no aggregation\(hint)", at: start)
            }
        }
        return try selector(name, at: start)
    }

    /// `{a="b", c=~"d"}` or `{"metric.name", "a.b"="c"}`, or nothing.
    mutating func matchers() throws(QueryError) -> [LabelMatcher] {
        var matchers: [LabelMatcher] = []
        guard scanner.skip("{") else { return [] }
        while !scanner.skip("}") {
            matchers.append(try matcher())
            if scanner.peek() != UInt8(ascii: "}") { try scanner.expect(",", "',' or '}'") }
        }
        return matchers
    }

    private mutating func matcher() throws(QueryError) -> LabelMatcher {
        let isQuoted = scanner.peek()?.isWordPart == false
        let name = try scanner.labelName()
        if isQuoted, let next = scanner.peek(), ",}".utf8.contains(next) {
            return LabelMatcher(Labels.metricName, equals: name)
        }
        let kinds: [LabelMatcher.Kind] = [.regex, .notRegex, .notEqual, .equal]
        guard let kind = kinds.first(where: { scanner.skip($0.rawValue) }) else {
            throw scanner.unexpected("=, !=, =~ or !~")
        }
        let start = scanner.start()
        guard let value = try scanner.string() else { throw scanner.unexpected("a value in quotes") }
        do { return try LabelMatcher(name, kind, value) } catch { throw scanner.error(error.message, at: start) }
    }

    private mutating func selector(_ name: String?, at start: Int) throws(QueryError) -> QueryNode {
        var matchers = try matchers()
        if let name {
            guard !matchers.contains(where: { $0.name == Labels.metricName }) else {
                throw scanner.error("the metric's name is given twice", at: start)
            }
            matchers.insert(LabelMatcher(Labels.metricName, equals: name), at: 0)
        }
        guard !matchers.matches(Labels()) else {
            throw scanner.error("a selector needs a name, or a matcher that an empty value does not satisfy", at: start)
        }
        return try node(.selector(matchers, .init()), .vector)
    }

    private mutating func aggregation(_ aggregator: Aggregator, _ before: Grouping?, at start: Int) throws(QueryError)
        -> QueryNode
    {
        let types = (aggregator.parameter.map { [$0] } ?? []) + [.vector]
        let arguments = try arguments(of: aggregator.rawValue, types, count: types.count...types.count, at: start)
        if aggregator == .countValues { try checkLabel(arguments[0], at: start) }
        var grouping = before
        if grouping == nil { grouping = try self.grouping(keep: "by", drop: "without") }
        let parameter = types.count == 2 ? arguments[0] : nil
        return try node(
            .aggregation(
                aggregator, grouping ?? Grouping(keeps: true), parameter: parameter, arguments[types.count - 1]),
            .vector, over: arguments)
    }

    private mutating func call(_ name: String, at start: Int) throws(QueryError) -> QueryNode {
        guard let function = QueryFunction.all[name] else {
            guard !QueryFunction.missing.contains(name) else {
                throw scanner.error("the function '\(name)' of Prometheus is not supported", at: start)
            }
            let all = QueryFunction.all.keys.sorted() + Aggregator.allCases.map(\.rawValue) + ["on", "ignoring"]
            // Among equally close names, prefer one that the input is a prefix of: rate, not rad.
            let names = all.filter { $0.hasPrefix(name) } + all
            throw scanner.error("unknown function '\(name)'" + EditDistance.hint(for: name, among: names), at: start)
        }
        let arguments = try arguments(of: name, function.parameters, count: function.counts, at: start)
        switch function.body {
        case .labelReplace:
            try checkLabel(arguments[1], at: start)
            do { _ = try LinearRegex(inQuery: arguments[4].text) } catch {
                throw scanner.error(error.message, at: start)
            }
        case .labelJoin: for label in [arguments[1]] + arguments.dropFirst(3) { try checkLabel(label, at: start) }
        default: break
        }
        return try node(.call(function, arguments), function.result, over: arguments)
    }

    private func checkLabel(_ argument: QueryNode, at start: Int) throws(QueryError) {
        if argument.text.isEmpty { throw scanner.error("the name of a label cannot be empty", at: start) }
    }

    /// Parses and checks the arguments of a call. The last of `types` applies to all further arguments.
    private mutating func arguments(
        of name: String, _ types: [Query.ValueType], count: ClosedRange<Int>, at start: Int
    ) throws(QueryError) -> [QueryNode] {
        var arguments: [(node: QueryNode, start: Int)] = []
        try scanner.expect("(")
        while !scanner.skip(")") {
            guard arguments.isEmpty || scanner.skip(",") else { throw leftOver(expected: "',' or ')'") }
            let start = scanner.start()
            arguments.append((try expression(), start))
        }
        guard count.contains(arguments.count) else {
            let signature = "\(name)(\(types.map(\.rawValue).joined(separator: ", ")))"
            throw scanner.error("expected \(signature), found \(arguments.count) argument(s)", at: start)
        }
        for (index, argument) in arguments.enumerated() {
            let (wanted, found) = (types[min(index, types.count - 1)], argument.node.type)
            guard wanted != found else { continue }
            let hint = wanted == .matrix && found == .vector ? "; add a range such as [5m]" : ""
            throw scanner.error(
                "argument \(index + 1) of \(name): expected type \(wanted.rawValue), found \(found.rawValue)\(hint)",
                at: argument.start)
        }
        return arguments.map(\.node)
    }
}

extension Labels {
    /// Reads `up{job="order"}`, as `description` writes it.
    package init(parsing text: String) throws(QueryError) {
        var parser = try QueryParser(text)
        self.init(name: parser.scanner.name() ?? "")
        for matcher in try parser.matchers() {
            guard matcher.kind == .equal else { throw QueryError(.invalid, "expected = in \(matcher)") }
            self[matcher.name] = matcher.value
        }
        guard parser.scanner.peek() == nil else { throw parser.scanner.unexpected("the end") }
    }
}
