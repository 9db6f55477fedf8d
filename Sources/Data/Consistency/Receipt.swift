/// What a read or a write got.
public struct Receipt: Hashable, Sendable {
    /// The level that was asked for, or `eventual` after degrading.
    public var level: Consistency.Level
    /// The replica had every write that was acknowledged this long before the call. Nil when that is not known.
    public var staleness: Duration?
    /// For the session's next `readYourWrites`. It includes the token that the call came with.
    public var token: SessionToken
    /// Why the level that was asked for could not be had; nil when it was.
    public var degradation: String?

    public init(_ level: Consistency.Level, staleness: Duration? = nil, token: SessionToken = SessionToken()) {
        (self.level, self.staleness, self.token) = (level, staleness, token)
    }

    public var isDegraded: Bool { degradation != nil }
}

/// A value, and how far it can be trusted.
public struct Answer<Value: Sendable>: Sendable {
    public var value: Value
    public var receipt: Receipt

    public init(_ value: Value, _ receipt: Receipt) {
        (self.value, self.receipt) = (value, receipt)
    }
}
