/// The Bloom filter of a cache. It answers only while it has every key: those of a listing, and all invalidated since.
struct KeyFilter: Sendable {
    /// Invalidations during one listing; with more, the listing is done again.
    static let maxLateKeys = 100_000

    private var filter: BloomFilter?
    /// The keys invalidated since the listing began; nil if none runs, or it is of no use any more.
    private var late: [String]?

    var isComplete: Bool { filter != nil }

    func excludes(_ key: String) -> Bool { filter?.mayContain(key) == false }

    mutating func insert(_ key: String) {
        filter?.insert(key)
        late?.append(key)
        if late?.count ?? 0 > Self.maxLateKeys { late = nil }
    }

    /// Keys may have been created unnoticed.
    mutating func discard() { (filter, late) = (nil, nil) }

    mutating func beginListing() { late = [] }

    /// - Parameter listed: nil if the listing failed.
    mutating func endListing(_ listed: BloomFilter?) {
        guard let late = late.take(), var listed else { return }
        for key in late { listed.insert(key) }
        filter = listed
    }
}
