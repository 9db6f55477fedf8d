package import ApusPrimitives

package struct ReadingCache: Sendable {
    private struct Entry {
        let reading: EdgeReading
        let stored: MonotonicTime
        let bytes: Int
        var used: Int
    }

    /// The overhead that is counted for each entry, besides its key and value.
    private static let entryBytes = 160

    private let tier: EdgeTier
    private let maxBytes: Int
    /// Keyed by bytes, because the center distinguishes keys that `String` considers equal.
    private var entries: [Bytes: Entry] = [:]
    private var clock = 0
    package private(set) var bytes = 0

    package init(tier: EdgeTier, maxBytes: Int) { (self.tier, self.maxBytes) = (tier, maxBytes) }

    /// Returns the cached copy, even if it is stale, unless it is past `maxStale`.
    package mutating func reading(_ key: Bytes, at now: MonotonicTime) -> EdgeReading? {
        guard let entry = entries[key] else { return nil }
        var reading = entry.reading
        (reading.tier, reading.age, clock) = (tier, reading.age + (now - entry.stored), clock + 1)
        entries[key]?.used = clock
        return reading.age <= reading.policy.ttl + reading.policy.maxStale ? reading : nil
    }

    /// Stores `reading` unless the cached copy is fresher, and returns the fresher of the two.
    package mutating func store(_ reading: EdgeReading, for key: Bytes, at now: MonotonicTime) -> EdgeReading {
        if let kept = self.reading(key, at: now), kept.isStale ? kept.age < reading.age : reading.isStale {
            return kept
        }
        bytes -= entries.removeValue(forKey: key)?.bytes ?? 0
        let size = Self.entryBytes + key.count + (reading.value?.count ?? 0)
        guard size <= maxBytes else { return reading }
        if bytes + size > maxBytes {
            // Frees an extra eighth of the cache, to amortize the sorting.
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
