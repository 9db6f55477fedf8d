package import ApusPrimitives

/// Where an answer comes from.
public enum EdgeTier: Int, Sendable, Comparable {
    case device, edge, cloud

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// How long a value may be kept. The center sends it with each value, so all tiers follow the same.
public struct ReadPolicy: Hashable, Sendable {
    /// Up to this age, a copy answers without asking the next tier.
    public var ttl: Duration
    /// For so long after that, a copy answers when the next tier does not.
    public var maxStale: Duration

    public init(ttl: Duration = .seconds(30), maxStale: Duration = .seconds(86_400)) {
        (self.ttl, self.maxStale) = (ttl, maxStale)
    }
}

/// A value, the tier that had it, and its age.
public struct EdgeReading: Hashable, Sendable {
    public static let maxValueBytes = 256 * 1024

    /// nil: the center has no such key.
    public var value: [UInt8]?
    public var tier: EdgeTier
    /// Since the center read it, at most: the time in each tier and on the way, by monotonic clocks.
    public var age: Duration
    public var policy: ReadPolicy

    package init(value: [UInt8]?, tier: EdgeTier, age: Duration, policy: ReadPolicy) {
        (self.value, self.tier, self.age, self.policy) = (value, tier, age, policy)
    }

    /// Whether it has outlived its time to live.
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
