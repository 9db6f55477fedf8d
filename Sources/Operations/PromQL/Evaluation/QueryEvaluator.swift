/// Evaluates each node of a query for all steps together, so that labels are processed once per series, not per step.
final class QueryEvaluator {
    /// The times at which a node is evaluated.
    struct Steps {
        let first: Int64
        let interval: Int64
        let count: Int

        var indices: Range<Int> { 0..<count }
        var last: Int64 { self[count - 1] }

        subscript(index: Int) -> Int64 { first + Int64(index) * interval }
    }

    /// A series of an instant vector: nil at the steps at which it is absent.
    struct Row {
        var labels: Labels
        var values: [Double?]
    }

    /// A range vector: at each step, the samples of `length` up to `ends[step]`.
    struct Ranges {
        let series: [Series]
        let length: Int64
        let ends: [Int64]
    }

    private let engine: QueryEngine
    private let source: any SeriesSource
    /// The steps of the whole query, which define `start()` and `end()`.
    private let outermost: Steps
    private var held = 0
    private var visits = 0

    init(_ engine: QueryEngine, source: any SeriesSource, steps: Steps) {
        (self.engine, self.source, outermost) = (engine, source, steps)
    }

    var version: PromQLVersion { engine.version }

    func scalar(_ node: QueryNode, _ steps: Steps) throws(QueryError) -> [Double] {
        try visit(steps.count)
        switch node.kind {
        case .number(let value): return Array(repeating: value, count: steps.count)
        case .negation(let operand): return try scalar(operand, steps).map { -$0 }
        case .binary(let sign, let left, let right, _):
            return zip(try scalar(left, steps), try scalar(right, steps)).map(sign.apply)
        case .call(let function, let arguments): return try scalar(function, arguments, steps)
        default: throw mistyped(node)
        }
    }

    /// No two rows have the same labels, and none is absent at all steps. A scalar is a row without labels.
    func rows(_ node: QueryNode, _ steps: Steps) throws(QueryError) -> [Row] {
        if node.type == .scalar { return [try row(Labels(), try scalar(node, steps))] }
        try visit(steps.count)
        let before = held
        let result: [Row]
        switch node.kind {
        case .selector(let matchers, let shift): result = try select(matchers, shift, steps) { $0.value }
        case .negation(let operand): result = try map(try rows(operand, steps)) { value, _ in -value }
        case .binary(let sign, let left, let right, let matching):
            result = try binary(sign, left, right, matching, steps)
        case .aggregation(let aggregator, let grouping, let parameter, let operand):
            result = try aggregate(try rows(operand, steps), aggregator, grouping, parameter, steps)
        case .call(let function, let arguments): result = try rows(function, arguments, steps)
        default: throw mistyped(node)
        }
        held = before + result.count * steps.count
        return try merged(result)
    }

    func ranges(_ node: QueryNode, _ steps: Steps) throws(QueryError) -> Ranges {
        switch node.kind {
        case .range(let matchers, let length, let shift):
            let ends = times(shift, steps)
            var series = try read(
                matchers, from: ends[0] - length + version.excludedMilliseconds, to: ends[steps.count - 1])
            for index in series.indices where series[index].samples.contains(where: \.isStale) {
                series[index].samples.removeAll(where: \.isStale)
            }
            return Ranges(series: series, length: length, ends: ends)
        case .subquery(let inner, let length, let step, let shift):
            let (ends, interval) = (times(shift, steps), step ?? max(1, engine.subqueryStepMilliseconds))
            // The steps of a subquery are aligned to multiples of its interval, regardless of the query time.
            var first = (ends[0] - length) / interval * interval
            if first < ends[0] - length + version.excludedMilliseconds { first += interval }
            guard first <= ends[steps.count - 1] else { return Ranges(series: [], length: length, ends: ends) }
            let own = Steps(
                first: first, interval: interval, count: Int((ends[steps.count - 1] - first) / interval) + 1)
            try hold(own.count)
            return Ranges(series: series(try rows(inner, own), own), length: length, ends: ends)
        default: throw mistyped(node)
        }
    }

    func series(_ rows: [Row], _ steps: Steps) -> [Series] {
        rows.sorted { $0.labels < $1.labels }.map { row in
            Series(
                labels: row.labels,
                samples: steps.indices.compactMap { step in
                    row.values[step].map { Sample(time: steps[step], value: $0) }
                })
        }
    }

    /// Evaluates a selector: at each step, the newest sample within the lookback, unless it is a stale marker.
    func select(
        _ matchers: [LabelMatcher], _ shift: QueryNode.Shift, _ steps: Steps, value: (Sample) -> Double
    ) throws(QueryError) -> [Row] {
        let (times, lookback) = (times(shift, steps), engine.lookbackMilliseconds - version.excludedMilliseconds)
        var result: [Row] = []
        for series in try read(matchers, from: times[0] - lookback, to: times[steps.count - 1]) {
            let values: [Double?] = times.map { time in
                series.samples.between(time - lookback, time).last.flatMap { $0.isStale ? nil : value($0) }
            }
            result.append(try row(series.labels, values))
        }
        return result
    }

    /// Transforms the values. By default it drops the metric name, which no longer describes them.
    func map(
        _ rows: [Row], keepingName: Bool = false, _ transform: (_ value: Double, _ step: Int) -> Double?
    ) throws(QueryError) -> [Row] {
        try visit(rows.count * (rows.first?.values.count ?? 0))
        return rows.map { row in
            Row(
                labels: keepingName ? row.labels : row.labels.withoutName,
                values: row.values.enumerated().map { step, value in value.flatMap { transform($0, step) } })
        }
    }

    /// Groups rows by key, in the order in which the keys first occur.
    func grouped(_ rows: [Row], by key: (Labels) -> Labels) -> [(key: Labels, rows: [Row])] {
        var (groups, indexes) = ([(key: Labels, rows: [Row])](), [Labels: Int]())
        for row in rows {
            let key = key(row.labels)
            if let index = indexes[key] {
                groups[index].rows.append(row)
            } else {
                indexes[key] = groups.count
                groups.append((key, [row]))
            }
        }
        return groups
    }

    /// Counts a new row against the limits.
    func row(_ labels: Labels, _ values: [Double?]) throws(QueryError) -> Row {
        try hold(values.count)
        return Row(labels: labels, values: values)
    }

    func visit(_ count: Int) throws(QueryError) {
        visits += count
        guard visits > engine.limits.maxVisits else { return }
        throw QueryError(
            .limit,
            "the query reads more than \(engine.limits.maxVisits) samples; use shorter ranges or longer steps")
    }

    func mistyped(_ node: QueryNode) -> QueryError {
        QueryError(.invalid, "expected a scalar or an instant vector, found a \(node.type.rawValue)")
    }

    func hold(_ count: Int) throws(QueryError) {
        held += count
        guard held <= engine.limits.maxSamples else {
            throw QueryError(
                .limit,
                "the query holds more than \(engine.limits.maxSamples) samples; select fewer series or a shorter time")
        }
        try visit(count)
    }

    /// Merges rows that have ended up with the same labels. Throws if two of them have a value at the same step.
    private func merged(_ rows: [Row]) throws(QueryError) -> [Row] {
        var result: [Row] = []
        for group in grouped(rows.filter { $0.values.contains { $0 != nil } }, by: { $0 }) {
            var first = group.rows[0]
            for other in group.rows.dropFirst() {
                for (step, value) in other.values.enumerated() where value != nil {
                    guard first.values[step] == nil else {
                        throw QueryError(.execution, "the result has more than one series with the labels \(group.key)")
                    }
                    first.values[step] = value
                }
            }
            result.append(first)
        }
        return result
    }

    private func read(_ matchers: [LabelMatcher], from: Int64, to: Int64) throws(QueryError) -> [Series] {
        let series: [Series]
        do { series = try source.series(matching: matchers, from: from, to: to) } catch {
            throw error as? QueryError ?? QueryError(.source, "\(error)")
        }
        try hold(series.reduce(0) { $0 + $1.samples.count })
        return series.sorted { $0.labels < $1.labels }
    }

    private func times(_ shift: QueryNode.Shift, _ steps: Steps) -> [Int64] {
        let fixed: Int64? =
            switch shift.anchor {
            case .start: outermost.first
            case .end: outermost.last
            case .time(let time): time
            case nil: nil
            }
        return steps.indices.map { (fixed ?? steps[$0]) - (shift.offset ?? 0) }
    }
}
