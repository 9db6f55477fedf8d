/// A few ranges that cover all values of a signal so far, and leave out the widest gaps between them.
struct CoveredRanges: Sendable {
    static let maxCount = 8

    /// The ranges in ascending order. The array has room for one more than `maxCount`.
    private var ranges = InlineArray<9, (low: Double, high: Double)>(repeating: (0, 0))
    private(set) var count = 0

    func extent(with value: Double) -> (low: Double, high: Double) {
        count == 0 ? (value, value) : (min(value, ranges[0].low), max(value, ranges[count - 1].high))
    }

    /// Returns the distance from `value` to the nearest range, or infinity if there is none.
    func distance(to value: Double, by measure: (_ low: Double, _ high: Double) -> Double) -> Double {
        let index = firstPosition(reaching: value)
        if index < count, ranges[index].low <= value { return 0 }
        return min(
            index < count ? measure(value, ranges[index].low) : .infinity,
            index > 0 ? measure(ranges[index - 1].high, value) : .infinity)
    }

    mutating func cover(_ value: Double, by measure: (_ low: Double, _ high: Double) -> Double) {
        let index = firstPosition(reaching: value)
        if index < count, ranges[index].low <= value { return }
        for later in (index..<count).reversed() { ranges[later + 1] = ranges[later] }
        ranges[index] = (value, value)
        count += 1
        guard count > Self.maxCount else { return }

        var narrowest = (index: 0, width: Double.infinity)
        for index in 0..<count - 1 {
            let width = measure(ranges[index].high, ranges[index + 1].low)
            if width < narrowest.width { narrowest = (index, width) }
        }
        ranges[narrowest.index].high = ranges[narrowest.index + 1].high
        count -= 1
        for later in narrowest.index + 1..<count { ranges[later] = ranges[later + 1] }
    }

    private func firstPosition(reaching value: Double) -> Int {
        var index = 0
        while index < count, ranges[index].high < value { index += 1 }
        return index
    }

    mutating func transfer(_ archive: inout StateArchive) {
        for index in ranges.indices {
            archive.transfer(&ranges[index].low)
            archive.transfer(&ranges[index].high)
        }
        archive.transfer(&count, in: 0...Self.maxCount)
    }
}
