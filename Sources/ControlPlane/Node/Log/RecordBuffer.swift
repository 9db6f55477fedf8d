import ApusPrimitives

struct RecordBuffer {
    /// The maximum capacity kept between records, so that one very large record does not hold memory forever.
    private static let maximumKeptBytes = 8 << 20

    var writer = ByteWriter()
    private var payloadEnd: Int?

    var count: Int { writer.bytes.count }

    mutating func begin() {
        writer.clear(keepingUpTo: Self.maximumKeptBytes)
        payloadEnd = nil
        for _ in 0..<SegmentRecord.headerBytes / 8 { writer.write(UInt64(0)) }
    }

    /// Pads the record to a multiple of `alignment`, and returns the payload's length. Idempotent.
    mutating func finish(alignment: Int) -> Int {
        let end = payloadEnd ?? count
        payloadEnd = end
        // The file is prefilled with zeros. Always end with 0xFF, so that a zero last byte reveals an incomplete write.
        while count == end || count % alignment != 0 { writer.write(UInt8.max) }
        return end - SegmentRecord.headerBytes
    }

    mutating func withUnsafeMutableBytes<Value>(_ body: (UnsafeMutableRawBufferPointer) -> Value) -> Value {
        writer.withUnsafeMutableBytes(body)
    }
}
