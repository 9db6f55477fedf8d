struct RecentSamples<let size: Int>: Sendable {
    private var samples = InlineArray<size, Double>(repeating: 0)
    /// The number of samples added, including overwritten ones.
    private(set) var added = 0

    var capacity: Int { samples.count }

    /// The samples, in no particular order.
    var all: [Double] { (0..<min(added, capacity)).map { samples[$0] } }

    /// Returns one of the samples; 0 is the newest.
    subscript(ago age: Int) -> Double { samples[(added - 1 - age) % capacity] }

    mutating func add(_ sample: Double) {
        samples[added % capacity] = sample
        added += 1
    }

    mutating func transfer(_ archive: inout StateArchive) {
        archive.transfer(&samples)
        archive.transfer(&added)
    }
}
