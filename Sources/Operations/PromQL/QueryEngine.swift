/// Evaluates PromQL as Prometheus 2 or 3 does. Times are Unix milliseconds.
///
/// ```swift
/// let query = try Query("sum by (route) (rate(requests_total[5m]))")
/// let now = try QueryEngine().instant(query, at: time, in: store).samples
/// let hour = try QueryEngine().range(query, from: time - 3_600_000, to: time, stepMilliseconds: 15_000, in: store)
/// ```
package struct QueryEngine: Sendable {
    package var limits = QueryLimits()
    /// The version of Prometheus whose results it gives.
    package var version: PromQLVersion = .v2
    /// How long the last sample of a series stays valid for instant selectors.
    package var lookbackMilliseconds: Int64 = 300_000
    /// The default step of a subquery.
    package var subqueryStepMilliseconds: Int64 = 60_000

    package init() {}

    /// The value of `query` at `time`.
    package func instant(_ query: Query, at time: Int64, in source: any SeriesSource) throws(QueryError) -> QueryValue {
        let steps = try steps(from: time, to: time, interval: 1)
        let evaluator = QueryEvaluator(self, source: source, steps: steps)
        let root: QueryNode = try query.root(step: 0, range: 0)
        switch query.type {
        case .string: return .string(root.text)
        case .scalar: return .scalar(try evaluator.scalar(root, steps)[0])
        case .matrix: return .matrix(try evaluator.ranges(root, steps).series.filter { !$0.samples.isEmpty })
        case .vector:
            let rows = try evaluator.rows(root, steps)
            return .vector(
                rows.compactMap { row in row.values[0].map { InstantSample(labels: row.labels, value: $0) } })
        }
    }

    /// The values of a scalar or an instant vector at `from`, a step later, and so on up to `to`; sorted by labels.
    package func range(
        _ query: Query, from: Int64, to: Int64, stepMilliseconds: Int64, in source: any SeriesSource
    ) throws(QueryError) -> [Series] {
        let steps = try steps(from: from, to: to, interval: stepMilliseconds)
        let evaluator = QueryEvaluator(self, source: source, steps: steps)
        return evaluator.series(try evaluator.rows(query.root(step: stepMilliseconds, range: to - from), steps), steps)
    }

    private func steps(from: Int64, to: Int64, interval: Int64) throws(QueryError) -> QueryEvaluator.Steps {
        guard QueryLimits.times.contains(from), QueryLimits.times.contains(to) else {
            throw QueryError(.invalid, "the time is out of range; it counts Unix milliseconds")
        }
        guard from <= to else { throw QueryError(.invalid, "the end is before the start") }
        guard interval > 0 else { throw QueryError(.invalid, "the step must be above zero") }
        guard (to - from) / interval < limits.maxSteps else {
            throw QueryError(.limit, "the query has more than \(limits.maxSteps) steps; use a longer step")
        }
        return .init(first: from, interval: interval, count: Int((to - from) / interval) + 1)
    }
}
