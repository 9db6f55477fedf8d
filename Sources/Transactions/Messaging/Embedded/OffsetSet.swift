import ApusPrimitives

/// Offsets as ascending ranges that do not touch, with their count.
struct OffsetSet: Equatable {
    private(set) var ranges: [Range<Int>] = []
    private(set) var count = 0

    init(_ offsets: [Int] = []) {
        var run = 0..<0
        for offset in offsets.sorted() {
            if offset > run.upperBound { insert(exchange(&run, with: offset..<offset)) }
            run = run.lowerBound..<offset + 1
        }
        insert(run)
    }

    func contains(_ offset: Int) -> Bool { firstMissing(from: offset) != offset }

    func firstMissing(from offset: Int) -> Int {
        let index = firstIndex(reaching: offset)
        return index < ranges.count && ranges[index].lowerBound <= offset ? ranges[index].upperBound : offset
    }

    mutating func insert(_ range: Range<Int>) {
        guard !range.isEmpty else { return }
        let start = firstIndex(reaching: range.lowerBound)
        var (end, merged) = (start, range)
        while end < ranges.count, ranges[end].lowerBound <= range.upperBound {
            merged = min(merged.lowerBound, ranges[end].lowerBound)..<max(merged.upperBound, ranges[end].upperBound)
            count -= ranges[end].count
            end += 1
        }
        ranges.replaceSubrange(start..<end, with: CollectionOfOne(merged))
        count += merged.count
    }

    mutating func formUnion(_ other: OffsetSet) {
        for range in other.ranges { insert(range) }
    }

    private func firstIndex(reaching offset: Int) -> Int {
        var (low, high) = (0, ranges.count)
        while low < high {
            let middle = (low + high) / 2
            if ranges[middle].upperBound < offset { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension OffsetSet: Packable {
    init(from reader: inout ByteReader) throws {
        for _ in 0..<(try reader.unpack() as Int) {
            let start = try (ranges.last?.upperBound ?? 0) + Int(from: &reader)
            insert(try start..<start + Int(from: &reader))
        }
    }

    func pack(into writer: inout ByteWriter) {
        writer.pack(ranges.count)
        var end = 0
        for range in ranges {
            writer.pack(range.lowerBound - end, range.count)
            end = range.upperBound
        }
    }
}
