/// The resource limits of one query.
package struct QueryLimits: Hashable, Sendable {
    /// The maximum length of a query.
    package static let maxQueryBytes = 16_384
    /// The maximum nesting of operators, calls and parentheses.
    package static let maxDepth = 128
    /// The valid times. They are far enough from the limits of `Int64` that no sum of ranges and offsets overflows.
    package static let times: ClosedRange<Int64> = -(1 << 56)...(1 << 56)

    /// The maximum number of samples in memory, 16 bytes each: from the source, of subqueries and of the result.
    package var maxSamples = 5_000_000
    /// The maximum number of steps of a range query.
    package var maxSteps = 11_000
    /// The maximum number of sample reads, counting repeats. It bounds the running time.
    package var maxVisits = 200_000_000

    package init() {}
}
