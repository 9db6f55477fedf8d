/// Evaluates PromQL as Prometheus 2 does. Times are Unix milliseconds.
///
/// ```swift
/// let query = try Query("sum by (route) (rate(requests_total[5m]))")
/// let now = try QueryEngine().instant(query, at: time, in: store).samples
/// let hour = try QueryEngine().range(query, from: time - 3_600_000, to: time, stepMilliseconds: 15_000, in: store)
/// ```
public struct QueryEngine: Sendable {
    public var limits = QueryLimits()
    /// How long the last sample of a series counts.
    public var lookbackMilliseconds: Int64 = 300_000
    /// The step of a subquery that names none.
    public var subqueryStepMilliseconds: Int64 = 60_000

    public init() {}

    /// The value of `query` at `time`.
    public func instant(_ query: Query, at time: Int64, in source: any SeriesSource) throws(QueryError) -> QueryValue {
        throw QueryError(.invalid, "the evaluator follows")
    }

    /// The values of a scalar or an instant vector at `from`, a step later, and so on up to `to`; sorted by labels.
    public func range(
        _ query: Query, from: Int64, to: Int64, stepMilliseconds: Int64, in source: any SeriesSource
    ) throws(QueryError) -> [Series] {
        throw QueryError(.invalid, "the evaluator follows")
    }
}
