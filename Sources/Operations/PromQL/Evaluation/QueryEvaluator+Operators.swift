extension QueryEvaluator {
    func binary(
        _ sign: BinaryOperator, _ left: QueryNode, _ right: QueryNode, _ matching: VectorMatching, _ steps: Steps
    ) throws(QueryError) -> [Row] {
        let filters = sign.isComparison && !matching.returnsBool
        // Unlike other arithmetic, atan2 keeps the name in Prometheus 2.42.
        let keepsName = filters || sign == .atan2 && version == .v2
        guard left.type == .vector, right.type == .vector else {
            let isLeft = left.type == .scalar
            let numbers = try scalar(isLeft ? left : right, steps)
            return try map(try rows(isLeft ? right : left, steps), keepingName: keepsName) { value, step in
                let result = isLeft ? sign.apply(numbers[step], value) : sign.apply(value, numbers[step])
                return filters ? (result == 1 ? value : nil) : result
            }
        }
        let (left, right) = (try rows(left, steps), try rows(right, steps))
        switch sign {
        case .and: return try keep(left, whereMatched: true, in: right, matching.grouping, steps)
        case .unless: return try keep(left, whereMatched: false, in: right, matching.grouping, steps)
        case .or: return left + (try keep(right, whereMatched: false, in: left, matching.grouping, steps))
        default:
            let swaps = matching.manySide == .right
            return try join(
                many: swaps ? right : left, one: swaps ? left : right, matching, keepsName: keepsName, steps
            ) {
                let (left, right) = swaps ? ($1, $0) : ($0, $1)
                let result = sign.apply(left, right)
                return filters ? (result == 1 ? left : nil) : result
            }
        }
    }

    private func keep(
        _ rows: [Row], whereMatched wanted: Bool, in others: [Row], _ grouping: Grouping, _ steps: Steps
    ) throws(QueryError) -> [Row] {
        try visit((rows.count + others.count) * steps.count)
        var present: [Labels: [Bool]] = [:]
        for group in grouped(others, by: grouping.key) {
            present[group.key] = steps.indices.map { step in group.rows.contains { $0.values[step] != nil } }
        }
        return rows.map { row in
            let matched = present[grouping.key(of: row.labels)]
            return Row(
                labels: row.labels,
                values: steps.indices.map { (matched?[$0] ?? false) == wanted ? row.values[$0] : nil })
        }
    }

    private func join(
        many: [Row], one: [Row], _ matching: VectorMatching, keepsName: Bool, _ steps: Steps,
        _ combine: (_ many: Double, _ one: Double) -> Double?
    ) throws(QueryError) -> [Row] {
        var partners: [Labels: [Row]] = [:]
        let isAsked = steps.indices.map { step in many.contains { $0.values[step] != nil } }
        for group in grouped(one, by: matching.grouping.key) {
            partners[group.key] = group.rows
            guard overlap(group.rows, at: steps.indices.lazy.filter { isAsked[$0] }) else { continue }
            let side = matching.manySide == .right ? "left" : "right"
            throw QueryError(
                .execution,
                "the \(side) side has more than one series for \(group.key); many-to-many matching is not allowed")
        }
        var result: [Row] = []
        for group in grouped(many, by: matching.grouping.key) {
            let first = result.count
            for partner in partners[group.key] ?? [] {
                for own in group.rows {
                    var labels = keepsName ? own.labels : own.labels.withoutName
                    if matching.manySide == nil {
                        labels = labels.filter { matching.grouping.names.contains($0) == matching.grouping.keeps }
                    }
                    for name in matching.included { labels[name] = partner.labels[name] }
                    let values = zip(own.values, partner.values).map { own, other in
                        own.flatMap { own in other.flatMap { combine(own, $0) } }
                    }
                    result.append(try row(labels, values))
                }
            }
            guard matching.manySide == nil else { continue }
            // Prometheus 3 also rejects a match that a comparison then filters out.
            let matched = steps.indices.lazy.filter { step in
                partners[group.key]?.contains { $0.values[step] != nil } == true
            }
            guard overlap(version == .v2 ? Array(result[first...]) : group.rows, at: matched) else { continue }
            throw QueryError(
                .execution, "the left side has more than one series for \(group.key); did you mean group_left?")
        }
        return result
    }

    private func overlap(_ rows: [Row], at steps: some Sequence<Int>) -> Bool {
        rows.count > 1 && steps.contains { step in rows.count { $0.values[step] != nil } > 1 }
    }
}
