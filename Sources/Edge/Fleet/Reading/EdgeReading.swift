package import ApusPrimitives

/// The tier that a value or a prediction comes from.
public enum EdgeTier: Int, Sendable, Comparable {
    case device, edge, cloud

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// How long a value may be cached. The center sends it with each value, so all tiers use the same policy.
public struct ReadPolicy: Hashable, Sendable {
    /// Up to this age, a copy is returned without asking the next tier.
    public var ttl: Duration
    /// How long after `ttl` a copy may still be returned if the next tier fails.
    public var maxStale: Duration

    public init(ttl: Duration = .seconds(30), maxStale: Duration = .seconds(86_400)) {
        (self.ttl, self.maxStale) = (ttl, maxStale)
    }
}

/// A value, the tier that had it, and its age.
public struct EdgeReading: Hashable, Sendable {
    package static let maxValueBytes = 256 * 1024

    /// The value, or nil if the center has no such key.
    public var value: [UInt8]?
    public var tier: EdgeTier
    /// An upper bound on the time since the center read it: the sum of the time in each tier and in transit.
    public var age: Duration
    public var policy: ReadPolicy

    package init(value: [UInt8]?, tier: EdgeTier, age: Duration, policy: ReadPolicy) {
        (self.value, self.tier, self.age, self.policy) = (value, tier, age, policy)
    }

    /// Whether the value is older than its time to live.
    public var isStale: Bool { age > policy.ttl }

    package init(from reader: inout ByteReader) throws {
        self.init(
            value: try reader.readFlag() ? reader.readBlob() : nil, tier: try reader.readCase(),
            age: try reader.readSpan(), policy: try ReadPolicy(ttl: reader.readSpan(), maxStale: reader.readSpan()))
    }

    package func write(to writer: inout ByteWriter) {
        writer.write(flag: value != nil)
        if let value { writer.write(blob: value) }
        writer.write(count: tier.rawValue)
        for span in [age, policy.ttl, policy.maxStale] { writer.write(span: span) }
    }
}
