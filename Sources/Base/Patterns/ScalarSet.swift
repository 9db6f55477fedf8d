/// A character class.
struct ScalarSet: Hashable {
    var ranges: [ClosedRange<UInt32>] = []

    static let word = ScalarSet(bounds: "09AZ__az")
    static let perl: [Unicode.Scalar: ScalarSet] = [
        "d": ScalarSet(bounds: "09"), "s": ScalarSet(bounds: "\t\n\u{C}\r  "), "w": word,
    ]
    static let posix = [
        "alnum": "09AZaz", "alpha": "AZaz", "ascii": "\0\u{7F}", "blank": "\t\t  ", "digit": "09", "graph": "!~",
        "lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "\t\r  ", "upper": "AZ", "word": "09AZ__az",
        "xdigit": "09AFaf",
    ].mapValues { ScalarSet(bounds: $0) }

    func contains(_ scalar: UInt32) -> Bool {
        var (low, high) = (0, ranges.count)
        while low < high {
            let middle = (low + high) / 2
            if ranges[middle].upperBound < scalar { low = middle + 1 } else { high = middle }
        }
        return low < ranges.count && ranges[low].lowerBound <= scalar
    }

    /// The same set with ascending, disjoint ranges, as `contains` needs them.
    var merged: ScalarSet { inverted.inverted }

    var only: UInt32? { ranges.count == 1 && ranges[0].count == 1 ? ranges[0].lowerBound : nil }

    var inverted: ScalarSet {
        var (result, start) = (ScalarSet(), UInt32(0))
        for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            if start < range.lowerBound { result.ranges.append(start...range.lowerBound - 1) }
            start = max(start, range.upperBound + 1)
        }
        if start <= 0x10FFFF { result.ranges.append(start...0x10FFFF) }
        return result
    }

    /// With both cases of its ASCII letters.
    var folded: ScalarSet {
        var result = self
        for letters: ClosedRange<UInt32> in [0x41...0x5A, 0x61...0x7A] {
            for range in ranges where range.overlaps(letters) {
                let common = range.clamped(to: letters)
                result.ranges.append((common.lowerBound ^ 0x20)...(common.upperBound ^ 0x20))
            }
        }
        return result.merged
    }
}

extension ScalarSet {
    init(_ scalar: Unicode.Scalar) { ranges = [scalar.value...scalar.value] }

    /// - Parameter bounds: the first and last character of each range.
    private init(bounds: String) {
        let values = bounds.unicodeScalars.map(\.value)
        ranges = stride(from: 0, to: values.count, by: 2).map { values[$0]...values[$0 + 1] }
    }
}
