/// A statement of CQL, and the values of its `?` markers. One with values is prepared once, and goes to a replica of its key.
public struct CQLStatement: Hashable, Sendable {
    public let text: String
    public var values: [CQLValue]
    /// Whether it may be sent again when its answer is lost or slow: a `SELECT`, or what `idempotent()` returns.
    public private(set) var isIdempotent: Bool
    let kind: StatementKind

    public init(_ text: String, _ values: any CQLConvertible...) { self.init(text, values: values.map(\.cqlValue)) }

    public init(_ text: String, values: [CQLValue]) {
        (self.text, self.values, kind) = (text, values, StatementKind(text))
        isIdempotent = kind == .read
    }

    /// Says that twice is the same as once. Every try has the same timestamp, so this holds for writes unless they change a
    /// counter, add to or remove from a list by position, or call `now()` or `uuid()`.
    ///
    /// A statement with a condition stays as it is: its second try would report on the first.
    public func idempotent() -> Self {
        var statement = self
        statement.isIdempotent = kind != .conditional
        return statement
    }
}

/// What a batch promises.
public enum CQLBatchKind: UInt8, Sendable {
    /// If any of it is written, all will be; readers may see a part meanwhile.
    case logged
    /// Atomic only within one partition.
    case unlogged
    /// Of counters only.
    case counter
}
