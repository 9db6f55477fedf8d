import ApusPrimitives

/// Consecutive versions of one key in one allocation. As objects, small versions would cost more than their values.
///
/// The layout is the number of versions, a length-prefixed base value, and the versions. Each version is a series of
/// varints, followed by its value without the prefix and suffix that it shares with the base.
struct PackedVersions: Sendable {
    /// The maximum number of versions, which bounds the scan of a lookup.
    static let maximumVersions = 16
    /// The size limit, which bounds the bytes that an append copies. The last version may exceed it.
    static let maximumBytes = 2_048

    /// A version whose value is not unpacked yet.
    struct Entry {
        let point: Point
        fileprivate let version, age, lease: Int64
        fileprivate let prefix, suffix: Int
        fileprivate let start: Int
        fileprivate let middle: Range<Int>
    }

    private let bytes: [UInt8]

    init(_ record: Record) {
        var writer = ByteWriter(reservingCapacity: record.kv.value.count + 4)
        writer.write(UInt8(0))
        writer.write(record.kv.value)
        self = Self(count: 0, writer.bytes[...], []).appending(record)
    }

    /// Allocates exactly: an array that grows by itself would leave up to half of its memory unused.
    private init(count: Int, _ head: ArraySlice<UInt8>, _ tail: ArraySlice<UInt8>) {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(head.count + tail.count)
        bytes += head
        bytes += tail
        bytes[0] = UInt8(count)
        self.bytes = bytes
    }

    private var count: Int { Int(bytes[0]) }

    var isFull: Bool { count >= Self.maximumVersions || bytes.count >= Self.maximumBytes }

    /// - Parameter record: must be later than all stored versions.
    func appending(_ record: Record) -> Self {
        let kv = record.kv
        let (prefix, suffix) = overlap(with: kv.value.array)
        let middle = kv.value.array[prefix..<kv.value.count - suffix]
        var writer = ByteWriter(reservingCapacity: middle.count + 64)
        let age = record.point.main &- kv.createRevision.rawValue
        for number in [record.point.main, record.sub, kv.version, age, kv.lease.rawValue] {
            writer.writeVariable(UInt64(bitPattern: number))
        }
        for length in [prefix, suffix, middle.count] { writer.writeVariable(UInt64(length)) }
        writer.write(raw: middle)
        return Self(count: count + 1, bytes[...], writer.bytes[...])
    }

    func removing(_ entry: Entry) -> Self {
        Self(count: count - 1, bytes[..<entry.start], bytes[entry.middle.upperBound...])
    }

    var first: Entry? { entry(at: base.upperBound) }

    func entry(after entry: Entry) -> Entry? { self.entry(at: entry.middle.upperBound) }

    func last(atOrBelow limit: Point) -> Entry? {
        guard var found = first, found.point <= limit else { return nil }
        while found.point < limit, let next = entry(after: found), next.point <= limit { found = next }
        return found
    }

    func record(_ entry: Entry, of key: Bytes) -> Record {
        let base = base
        var value: [UInt8] = []
        value.reserveCapacity(entry.prefix + entry.middle.count + entry.suffix)
        value += bytes[base.lowerBound..<base.lowerBound + entry.prefix]
        value += bytes[entry.middle]
        value += bytes[base.upperBound - entry.suffix..<base.upperBound]
        let kv = KeyValue(
            key: key, value: Bytes(value), createRevision: Revision(entry.point.main &- entry.age),
            modRevision: Revision(entry.point.main), version: entry.version, lease: LeaseID(entry.lease))
        return Record(kv: kv, sub: entry.point.sub)
    }

    private var base: Range<Int> {
        var offset = 1
        return content(at: &offset)
    }

    /// Returns the lengths of the non-overlapping prefix and suffix that `value` shares with the base.
    private func overlap(with value: [UInt8]) -> (prefix: Int, suffix: Int) {
        let base = base
        let (start, end, length) = (base.lowerBound, base.upperBound, value.count)
        let shared = min(end - start, length)
        var (prefix, suffix) = (0, 0)
        while prefix < shared, value[prefix] == bytes[start + prefix] { prefix += 1 }
        while prefix + suffix < shared, value[length - 1 - suffix] == bytes[end - 1 - suffix] { suffix += 1 }
        return (prefix, suffix)
    }

    private func entry(at start: Int) -> Entry? {
        guard start < bytes.count else { return nil }
        var offset = start
        return Entry(
            point: Point(main: number(at: &offset), sub: number(at: &offset)), version: number(at: &offset),
            age: number(at: &offset), lease: number(at: &offset), prefix: Int(number(at: &offset)),
            suffix: Int(number(at: &offset)), start: start, middle: content(at: &offset))
    }

    private func content(at offset: inout Int) -> Range<Int> {
        let length = Int(number(at: &offset))
        return offset..<offset + length
    }

    /// Decodes a varint without the checks of `ByteReader`, since these bytes never leave the process.
    private func number(at offset: inout Int) -> Int64 {
        var (number, shift): (Int64, Int64) = (0, 0)
        while true {
            let byte = bytes[offset]
            offset += 1
            number |= Int64(truncatingIfNeeded: byte & 0x7F) &<< shift
            if byte < 0x80 { return number }
            shift += 7
        }
    }
}
