extension QueryParser {
    /// Reads the length or the step of a range, such as `5m`, `300` or `max_of(4 * step(), 1m)`, in milliseconds.
    mutating func length() throws(QueryError) -> Int64 {
        let start = scanner.start()
        guard let value = try milliseconds(try seconds(), at: start) else { return 1 }
        guard value > 0 else { throw scanner.error("expected a duration above zero, like 30s, 5m or 90", at: start) }
        return value
    }

    /// Reads an offset in milliseconds. Arithmetic needs parentheses, because `x offset 1m + 1` adds to the result.
    mutating func offset() throws(QueryError) -> Int64 {
        let start = scanner.start()
        return try milliseconds(try seconds(minimum: .max), at: start) ?? 0
    }

    /// Returns nil for a duration that depends on the steps, until those are known.
    private mutating func milliseconds(_ seconds: Double, at start: Int) throws(QueryError) -> Int64? {
        if seconds.isNaN, needsSteps { return nil }
        guard let value = Int64(exactly: (seconds * 1000).rounded()),
            value.magnitude <= PrometheusDuration.maxMilliseconds
        else { throw scanner.error("the duration is out of range", at: start) }
        return value
    }

    private mutating func seconds(minimum: Int = BinaryOperator.plus.precedence) throws(QueryError) -> Double {
        nesting += 1
        defer { nesting -= 1 }
        guard nesting <= QueryLimits.maxDepth else { throw tooDeep }
        var left: Double
        if scanner.skip("-") {
            left = -(try seconds(minimum: max(minimum, BinaryOperator.power.precedence)))
        } else if scanner.skip("+") {
            left = try seconds(minimum: max(minimum, BinaryOperator.power.precedence))
        } else {
            left = try term()
        }
        while true {
            let start = scanner.start()
            guard let sign = binaryOperator(), sign.precedence >= minimum, sign != .atan2 else {
                scanner.index = start
                return left
            }
            left = sign.apply(left, try seconds(minimum: sign.precedence + (sign == .power ? 0 : 1)))
        }
    }

    private mutating func term() throws(QueryError) -> Double {
        if let value = try scanner.number() { return value }
        let start = scanner.start()
        let name: String = scanner.name()?.lowercased() ?? ""
        guard ["", "step", "range", "min_of", "max_of"].contains(name), scanner.skip("(") else {
            scanner.index = start
            throw scanner.unexpected("a duration like 30s, 5m, 1h30m or 90")
        }
        var value: Double
        if name == "step" || name == "range" {
            needsSteps = steps == nil
            value = steps.map { Double(name == "step" ? $0.interval : $0.range) / 1000 } ?? .nan
        } else {
            value = try seconds()
        }
        if name.hasSuffix("_of") {
            try scanner.expect(",")
            let other: Double = try seconds()
            value = value.isNaN || other.isNaN ? .nan : name == "min_of" ? min(value, other) : max(value, other)
        }
        try scanner.expect(")")
        return value
    }
}
