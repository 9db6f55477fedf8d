package import ApusPrimitives

/// The copies that one tier keeps, within a number of bytes; the least recently used go first.
package struct ReadingCache: Sendable {
    private struct Entry {
        let reading: EdgeReading
        let stored: MonotonicTime
        let bytes: Int
        var used: Int
    }

    /// What an entry costs beside its key and its value.
    private static let entryBytes = 160

    private let tier: EdgeTier
    private let maxBytes: Int
    /// By bytes: the center tells apart keys that Swift's strings take for equal.
    private var entries: [Bytes: Entry] = [:]
    private var clock = 0
    package private(set) var bytes = 0

    package init(tier: EdgeTier, maxBytes: Int) { (self.tier, self.maxBytes) = (tier, maxBytes) }

    /// The copy, fresh or stale, unless it is too old even for that.
    package mutating func reading(_ key: Bytes, at now: MonotonicTime) -> EdgeReading? {
        guard let entry = entries[key] else { return nil }
        var reading = entry.reading
        (reading.tier, reading.age, clock) = (tier, reading.age + (now - entry.stored), clock + 1)
        entries[key]?.used = clock
        return reading.age <= reading.policy.ttl + reading.policy.maxStale ? reading : nil
    }

    /// - Returns: the younger of `reading` and the copy, which is what it keeps.
    package mutating func store(_ reading: EdgeReading, for key: Bytes, at now: MonotonicTime) -> EdgeReading {
        if let kept = self.reading(key, at: now), kept.isStale ? kept.age < reading.age : reading.isStale {
            return kept
        }
        bytes -= entries.removeValue(forKey: key)?.bytes ?? 0
        let size = Self.entryBytes + key.count + (reading.value?.count ?? 0)
        guard size <= maxBytes else { return reading }
        if bytes + size > maxBytes {
            // An eighth more than needed, to pay for the sorting.
            for (key, entry) in entries.sorted(by: { $0.value.used < $1.value.used })
            where bytes + size > maxBytes - maxBytes / 8 {
                (entries[key], bytes) = (nil, bytes - entry.bytes)
            }
        }
        (bytes, clock) = (bytes + size, clock + 1)
        entries[key] = Entry(reading: reading, stored: now, bytes: size, used: clock)
        return reading
    }
}
