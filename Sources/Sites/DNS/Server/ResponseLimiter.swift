import ApusPrimitives

/// Limits the rate of UDP responses to each network, so that queries with a forged source cannot flood it.
struct ResponseLimiter {
    enum Verdict {
        case answer
        /// An empty response that sends a real client to TCP, and is no larger than the query.
        case truncate
        case drop
    }

    /// The size of the hash table. On a collision, the new network evicts the old one, whose count restarts.
    static let slots = 1 << 16
    private static let networkBits = (ipv4: IPAddress.mappedBits + 24, ipv6: 56)

    private var counts: [(key: Int, second: Int32, count: UInt32)] = []

    /// `limit` is in responses per second.
    mutating func admit(_ source: IPAddress, limit: Int, at now: MonotonicTime) -> Verdict {
        if counts.isEmpty { counts = Array(repeating: (0, 0, 0), count: Self.slots) }
        let hostBits = 128 - (source.isIPv4 ? Self.networkBits.ipv4 : Self.networkBits.ipv6)
        let key = ((source.bits >> hostBits) << hostBits).hashValue
        let (slot, second) = (key & (Self.slots - 1), Int32(truncatingIfNeeded: now.nanoseconds / 1_000_000_000))
        if counts[slot].key != key || counts[slot].second != second { counts[slot] = (key, second, 0) }
        counts[slot].count &+= 1
        let excess = Int(counts[slot].count) - limit
        return excess <= 0 ? .answer : excess % 2 == 1 ? .truncate : .drop
    }
}
