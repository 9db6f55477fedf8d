/// What one query may cost.
public struct QueryLimits: Hashable, Sendable {
    /// The length of a query.
    public static let maxQueryBytes = 16_384
    /// Operators, calls and parentheses inside one another.
    public static let maxDepth = 128
    /// Far enough from the ends of `Int64` that no sum of ranges and offsets overflows.
    package static let times: ClosedRange<Int64> = -(1 << 56)...(1 << 56)

    /// Samples that are held: those read from the source, and those of subqueries and of the result. 16 bytes each.
    public var maxSamples = 5_000_000
    /// The steps of a range query.
    public var maxSteps = 11_000
    /// Samples that are looked at, each as often as it is: the bound on time.
    public var maxVisits = 200_000_000

    public init() {}
}
