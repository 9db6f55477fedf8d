import ApusPrimitives

/// Makes queries whose results do not depend on the order of series, which in Prometheus is left to chance.
struct RandomQuery {
    var random: SeededRandom

    mutating func vector(depth: Int) -> String {
        guard depth > 0 else { return selector() + shift() }
        let below = depth - 1
        switch Int.random(in: 0..<12, using: &random) {
        case 0, 1, 2:
            let name = pick(
                "rate", "increase", "delta", "irate", "idelta", "resets", "changes", "deriv", "sum_over_time",
                "avg_over_time", "min_over_time", "max_over_time", "count_over_time", "last_over_time",
                "stddev_over_time", "present_over_time", "absent_over_time")
            return "\(name)(\(range(depth: below)))"
        case 3:
            let range = range(depth: below)
            // Inside a subquery, Prometheus 2.42 lets the range of predict_linear slide in spite of @.
            let unpinned = range.replacing(" @ 610", with: "")
            return pick(
                "predict_linear(\(unpinned), 600)", "quantile_over_time(0.7, \(range))",
                "holt_winters(\(range), 0.3, 0.6)"
            )
        case 4: return "\(pick("min", "max", "count", "group")) \(grouping())(\(vector(depth: below)))"
        case 5: return "\(pick("abs", "ceil", "floor", "sgn", "sqrt", "round", "absent", "-"))(\(vector(depth: below)))"
        case 6: return "(\(vector(depth: below)) \(sign()) \(scalar(depth: below)))"
        case 7: return "(\(scalar(depth: below)) \(sign()) \(vector(depth: below)))"
        case 8:
            let matching = pick("", "on (job)", "on ()", "ignoring (code)", "ignoring (instance, code)")
            return "(\(vector(depth: below)) \(pick("and", "or", "unless")) \(matching) \(vector(depth: below)))"
        case 9:
            let matching = pick(
                "", "", "on (job, instance)", "ignoring (code) group_left", "ignoring (code) group_right ()")
            return
                "(\(vector(depth: below)) \(sign()) \(matching) \(matching.hasSuffix("t") ? "()" : "") \(vector(depth: below)))"
        case 10: return "(\(vector(depth: below)) \(sign()) on (job) group_left (team) info)"
        default:
            return pick(
                "sum \(grouping())(\(selector()))", "quantile \(grouping())(0.3, \(selector()))",
                "timestamp(\(selector()))",
                "histogram_quantile(0.8, rate(time_bucket[3m]\(shift())))",
                "clamp(\(vector(depth: below)), 0, \(scalar(depth: 0)))")
        }
    }

    private mutating func scalar(depth: Int) -> String {
        depth > 0 && Bool.random(using: &random)
            ? "scalar(max(\(vector(depth: depth - 1))))" : pick("1", "2.5", "7", "(-3)", "time()")
    }

    private mutating func range(depth: Int) -> String {
        let length = pick("40s", "1m", "2m30s", "5m", "11m")
        guard depth > 0, Bool.random(using: &random) else { return "\(selector())[\(length)]\(shift())" }
        return "(\(vector(depth: depth)))[\(length):\(pick("", "20s", "47s", "2m"))]\(pick("", "", " offset 70s"))"
    }

    private mutating func selector() -> String {
        pick("gauge", "gauge", "total", "total", "odd")
            + pick("", "", "{job='api'}", "{instance=~'[ab]:.'}", "{code!='500'}")
    }

    private mutating func shift() -> String { pick("", "", "", "", " offset 1m", " offset -50s", " @ 610") }
    private mutating func grouping() -> String { pick("", "by (job) ", "without (code) ", "by (instance, code) ") }
    private mutating func sign() -> String { pick("+", "-", "*", "/", "%", ">", "<=", "!=", "== bool", "> bool") }
    private mutating func pick(_ choices: String...) -> String { choices.randomElement(using: &random) ?? "" }
}
