package import ApusPrimitives
import DequeModule

/// A set of offsets, stored as ascending ranges that neither overlap nor touch.
package struct OffsetSet: Equatable, Sendable {
    /// A deque, because a parked key leaves many gaps, and closes them from the front when it catches up.
    private(set) var ranges: Deque<Range<Int>> = []
    package private(set) var count = 0

    package init(_ offsets: [Int] = []) {
        var run = 0..<0
        for offset in offsets.sorted() {
            if offset > run.upperBound { insert(exchange(&run, with: offset..<offset)) }
            run = run.lowerBound..<offset + 1
        }
        insert(run)
    }

    package func contains(_ offset: Int) -> Bool { firstMissing(from: offset) != offset }

    func firstMissing(from offset: Int) -> Int {
        let index = firstIndex(reaching: offset)
        return index < ranges.count && ranges[index].lowerBound <= offset ? ranges[index].upperBound : offset
    }

    package mutating func insert(_ range: Range<Int>) {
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

    /// Returns the least offset of the set that is not below `offset`.
    package func first(from offset: Int) -> Int? {
        ranges.dropFirst(firstIndex(reaching: offset + 1)).first.map { max(offset, $0.lowerBound) }
    }

    package mutating func remove(_ offset: Int) {
        guard contains(offset) else { return }
        let index: Int = firstIndex(reaching: offset)
        let parts: [Range<Int>] = [ranges[index].lowerBound..<offset, offset + 1..<ranges[index].upperBound]
        ranges.replaceSubrange(index...index, with: parts.filter { !$0.isEmpty })
        count -= 1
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
    package init(from reader: inout ByteReader) throws {
        for _ in 0..<(try reader.unpack() as Int) {
            let start = try (ranges.last?.upperBound ?? 0) + Int(from: &reader)
            insert(try start..<start + Int(from: &reader))
        }
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(ranges.count)
        var end = 0
        for range in ranges {
            writer.pack(range.lowerBound - end, range.count)
            end = range.upperBound
        }
    }
}
