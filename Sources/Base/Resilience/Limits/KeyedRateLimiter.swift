public import ApusPrimitives

/// A rate limit for each key (a user, an address, a tenant), in bounded memory.
///
/// Up to `maxKeys` keys get their own limiter. To make room for a new key, an idle key (one with all its permits
/// available) is evicted. If none is found, new keys share one limiter, so a client cannot get unlimited permits by
/// making up keys. A key that later gets its own limiter starts with full permits, regardless of how many it took from
/// the shared limiter. It can thus briefly get twice its limit.
///
/// Like `RateLimiter`, this type is a value that reads no clock. With many keys, prefer `.gcra` to `.slidingWindow`,
/// which keeps a log of calls for each key.
public struct KeyedRateLimiter<Key: Hashable & Sendable>: Sendable {
    public private(set) var configuration: KeyedRateLimit

    @usableFromInline var table: LimiterTable
    @usableFromInline var slots: [Key: Int] = [:]
    /// The key that owns each limiter in `table`, by the limiter's index.
    @usableFromInline var keys: [Key] = []
    @usableFromInline var maxKeys: Int

    public init(_ name: String = "rate limiter", configuration: KeyedRateLimit) {
        self.configuration = configuration
        table = LimiterTable(name: name, configuration.limit)
        maxKeys = configuration.maxKeys
    }

    /// The name that identifies this limiter in the errors that it throws.
    public var name: String { table.name }

    /// The number of keys that have their own limiter; at most `maxKeys`.
    public var keyCount: Int { keys.count }

    /// The number of calls that used the shared limiter because `maxKeys` was reached.
    public var sharedCalls: UInt64 { table.sharedCalls }

    /// Takes `permits` from the key's limit, as `RateLimiter.acquire` does.
    @inlinable
    public mutating func acquire(
        _ permits: Int = 1, for key: Key, at now: MonotonicTime, until deadline: Deadline? = nil
    ) throws(ResilienceError) -> Duration {
        try table.acquire(permits, slot: slots[key] ?? newSlot(for: key, at: now), at: now, until: deadline)
    }

    /// Gives back reserved permits that will not be used, as `RateLimiter.giveBack` does.
    @inlinable
    public mutating func giveBack(_ permits: Int = 1, for key: Key, due: MonotonicTime, at now: MonotonicTime) {
        table.giveBack(permits, slot: slots[key], due: due, at: now)
    }

    /// Returns the number of permits available to the key now. An unknown key has the full burst.
    @inlinable
    public func available(for key: Key, at now: MonotonicTime) -> Int {
        table.available(slot: slots[key], at: now)
    }

    /// Changes the settings of every key, as `RateLimiter.reconfigure` does, in time linear in the number of keys. A
    /// smaller `maxKeys` evicts the least recently used keys.
    public mutating func reconfigure(_ configuration: KeyedRateLimit, at now: MonotonicTime) {
        table.reconfigure(configuration.limit, at: now)
        self.configuration = configuration
        maxKeys = configuration.maxKeys
        guard keys.count > maxKeys else { return }
        keys = table.shrink(to: maxKeys).map { keys[$0] }
        slots = [:]
        for (slot, key) in keys.enumerated() { slots[key] = slot }
    }

    @inlinable
    mutating func newSlot(for key: Key, at now: MonotonicTime) -> Int? {
        if keys.count < maxKeys {
            keys.append(key)
            slots[key] = table.append()
            return keys.count - 1
        }
        guard let slot = table.reuse(at: now) else { return nil }
        slots[keys[slot]] = nil
        keys[slot] = key
        slots[key] = slot
        return slot
    }
}

/// The settings of a `KeyedRateLimiter`. The initializer clamps a value that is out of range.
public struct KeyedRateLimit: Hashable, Sendable, Codable {
    /// The limit of each key.
    public let limit: RateLimiter.Configuration
    /// The maximum number of keys with their own limiter: 1 to 10,000,000.
    public let maxKeys: Int

    public init(_ limit: RateLimiter.Configuration, maxKeys: Int = 10_000) {
        self.limit = limit
        self.maxKeys = maxKeys.clamped(to: Self.keyRange)
    }

    private static let keyRange = 1...10_000_000

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case limit, maxKeys
    }

    /// Decodes the settings. `limit` is required.
    public init(from decoder: any Decoder) throws {
        let fields = try StrictFields<CodingKeys>(decoder)
        let container = try decoder.container(keyedBy: CodingKeys.self)
        guard fields.has(.limit) else { throw DecodingError.missing(CodingKeys.limit, in: decoder) }
        self.init(
            try container.decode(RateLimiter.Configuration.self, forKey: .limit),
            maxKeys: try fields.integer(.maxKeys, in: Self.keyRange, default: 10_000))
    }
}

extension DecodingError {
    static func missing(_ key: any CodingKey, in decoder: any Decoder) -> DecodingError {
        let path = decoder.codingPath + [key]
        let name = path.map(\.stringValue).joined(separator: ".")
        return .dataCorrupted(
            DecodingError.Context(codingPath: path, debugDescription: "\(name): required"))
    }
}
