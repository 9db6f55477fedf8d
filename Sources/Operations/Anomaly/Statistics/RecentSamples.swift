/// The last `capacity` samples.
struct RecentSamples<let capacity: Int>: Sendable {
    private var samples = InlineArray<capacity, Double>(repeating: 0)
    private var added = 0

    /// In no particular order.
    var all: [Double] { (0..<min(added, capacity)).map { samples[$0] } }

    /// - Returns: the oldest sample, if it had to make room.
    @discardableResult
    mutating func add(_ sample: Double) -> Double? {
        let oldest = added < capacity ? nil : samples[added % capacity]
        samples[added % capacity] = sample
        added += 1
        return oldest
    }
}
