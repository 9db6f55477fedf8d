/// Writes the fields of a Protocol Buffers message. It writes every value that it is given, also a zero.
@usableFromInline
package struct ProtobufBuilder: ~Copyable {
    /// The maximum size of a varint.
    @inlinable package static var maxVarintBytes: Int { 10 }

    @usableFromInline var start: UnsafeMutableRawPointer
    @usableFromInline var capacity: Int
    @usableFromInline let ownsMemory: Bool
    /// The number of bytes written so far.
    @usableFromInline package var count: Int = 0

    /// Creates a builder whose memory grows as needed.
    @inlinable
    package init(capacity: Int = 256) {
        start = .allocate(byteCount: capacity, alignment: 1)
        self.capacity = capacity
        ownsMemory = true
    }

    /// Creates a builder that writes into the caller's memory, and traps if the message does not fit.
    @inlinable
    package init(filling memory: UnsafeMutableRawBufferPointer) {
        // An empty buffer is never written, so any address will do.
        start = memory.baseAddress ?? UnsafeMutableRawPointer(bitPattern: 1)!
        capacity = memory.count
        ownsMemory = false
    }

    @inlinable
    deinit {
        if ownsMemory { start.deallocate() }
    }

    /// Returns the message that `body` writes.
    package static func bytes(_ body: (inout ProtobufBuilder) -> Void) -> [UInt8] {
        var builder = ProtobufBuilder()
        body(&builder)
        return builder.withUnsafeBytes { Array($0) }
    }

    /// Returns the number of bytes of a varint.
    @inlinable
    package static func size(ofVarint value: UInt64) -> Int { (70 - (value | 1).leadingZeroBitCount) / 7 }

    @inlinable
    package func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) throws -> Result) rethrows -> Result {
        try body(UnsafeRawBufferPointer(start: start, count: count))
    }

    // MARK: Fields

    @inlinable @inline(__always)
    package mutating func varint(_ number: Int, _ value: UInt64) {
        tag(number, wireType: 0)
        append(varint: value)
    }

    @inlinable @inline(__always)
    package mutating func fixed64(_ number: Int, _ value: UInt64) {
        tag(number, wireType: 1)
        append(fixed: value)
    }

    @inlinable
    package mutating func bytes(_ number: Int, _ content: [UInt8]) {
        begin(number, count: content.count)
        content.withUnsafeBytes { append($0) }
    }

    @inlinable
    package mutating func string(_ number: Int, _ text: String) {
        var text: String = text
        text.withUTF8 { content in
            begin(number, count: content.count)
            append(UnsafeRawBufferPointer(content))
        }
    }

    /// Writes a nested message whose size is not known in advance.
    @inlinable
    package mutating func message(_ number: Int, _ body: (inout ProtobufBuilder) -> Void) {
        tag(number, wireType: 2)
        let content: Int = beginContent()
        body(&self)
        endContent(from: content)
    }

    /// Writes the tag and the length of a field whose `count` bytes follow.
    @inlinable @inline(__always)
    package mutating func begin(_ number: Int, count: Int) {
        tag(number, wireType: 2)
        append(varint: UInt64(truncatingIfNeeded: count))
    }

    // MARK: Parts of fields

    @inlinable @inline(__always)
    package mutating func append(varint value: UInt64) {
        if capacity &- count < Self.maxVarintBytes { reserve(Self.size(ofVarint: value)) }
        let memory: UnsafeMutableRawPointer = start
        var end: Int = count
        Varint.write(value) { byte in
            memory.storeBytes(of: byte, toByteOffset: end, as: UInt8.self)
            end &+= 1
        }
        count = end
    }

    @inlinable @inline(__always)
    package mutating func append<Value: FixedWidthInteger & BitwiseCopyable>(fixed value: Value) {
        reserve(MemoryLayout<Value>.size)
        start.storeBytes(of: value.littleEndian, toByteOffset: count, as: Value.self)
        count &+= MemoryLayout<Value>.size
    }

    @inlinable @inline(__always)
    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress else { return }
        reserve(bytes.count)
        (start + count).copyMemory(from: source, byteCount: bytes.count)
        count &+= bytes.count
    }

    /// Reserves one byte for a length that is not known yet, and returns the offset of the content.
    @inlinable @inline(__always)
    package mutating func beginContent() -> Int {
        append(fixed: 0 as UInt8)
        return count
    }

    /// Fills in the length of all that was written since `beginContent`, and moves it if the length needs more bytes.
    @inlinable @inline(__always)
    package mutating func endContent(from offset: Int) {
        let length: Int = count - offset
        guard length < 0x80 else { return insertLongLength(before: offset) }
        start.storeBytes(of: UInt8(truncatingIfNeeded: length), toByteOffset: offset - 1, as: UInt8.self)
    }

    /// Removes all that was written after `count` had this value.
    @inlinable
    package mutating func truncate(to earlier: Int) {
        precondition(earlier >= 0 && earlier <= count, "the message never had this size")
        count = earlier
    }

    @inlinable @inline(__always)
    mutating func tag(_ number: Int, wireType: Int) {
        append(varint: UInt64(truncatingIfNeeded: number &<< 3 | wireType))
    }

    @usableFromInline
    mutating func insertLongLength(before offset: Int) {
        let length: Int = count - offset
        let extra: Int = Self.size(ofVarint: UInt64(length)) - 1
        reserve(extra)
        (start + offset + extra).copyMemory(from: start + offset, byteCount: length)
        count = offset - 1
        append(varint: UInt64(length))
        count += length
    }

    @inlinable @inline(__always)
    mutating func reserve(_ needed: Int) {
        if capacity &- count < needed { grow(by: needed) }
    }

    @usableFromInline @inline(never)
    mutating func grow(by needed: Int) {
        precondition(ownsMemory, "the message exceeds its precomputed size")
        capacity = max(capacity * 2, count + needed)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 1)
        larger.copyMemory(from: start, byteCount: count)
        start.deallocate()
        start = larger
    }
}
