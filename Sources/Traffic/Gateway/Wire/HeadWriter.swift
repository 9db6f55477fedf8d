import NIOCore

/// Collects the many short parts of a message head in a stack buffer before writing them to a `ByteBuffer`. The checks
/// in each `ByteBuffer` write cost ten times as much as copying a few bytes.
struct HeadWriter: ~Copyable {
    /// The size of the stack buffer. Whenever it fills up, its contents are moved to `buffer`.
    static var capacity: Int { 1024 }

    private let buffer: UnsafeMutablePointer<ByteBuffer>
    private let start: UnsafeMutableRawPointer
    private var count: Int = 0

    @inline(__always)
    static func write(to buffer: inout ByteBuffer, _ body: (inout HeadWriter) -> Void) {
        withUnsafeTemporaryAllocation(byteCount: capacity, alignment: 1) { stack in
            withUnsafeMutablePointer(to: &buffer) {
                var writer = HeadWriter(buffer: $0, start: stack.baseAddress!)
                body(&writer)
                writer.spill()
            }
        }
    }

    private init(buffer: UnsafeMutablePointer<ByteBuffer>, start: UnsafeMutableRawPointer) {
        self.buffer = buffer
        self.start = start
    }

    @inline(__always)
    mutating func writeBytes(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.capacity &- count else { return spill(followedBy: bytes) }
        if let source = bytes.baseAddress { (start + count).copyMemory(from: source, byteCount: bytes.count) }
        count &+= bytes.count
    }

    @inline(__always)
    mutating func writeStaticString(_ text: StaticString) {
        writeBytes(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    @inline(__always)
    mutating func writeLine(_ start: StaticString, _ rest: UnsafeRawBufferPointer) {
        writeStaticString(start)
        writeBytes(rest)
        writeStaticString("\r\n")
    }

    @inline(__always)
    mutating func writeLine(_ start: StaticString, _ rest: String) {
        var rest = rest
        rest.withUTF8 { writeLine(start, UnsafeRawBufferPointer($0)) }
    }

    mutating func withBuffer(_ body: (inout ByteBuffer) -> Void) {
        spill()
        body(&buffer.pointee)
    }

    @inline(never)
    private mutating func spill(followedBy bytes: UnsafeRawBufferPointer? = nil) {
        buffer.pointee.writeBytes(UnsafeRawBufferPointer(start: start, count: count))
        count = 0
        if let bytes { buffer.pointee.writeBytes(bytes) }
    }
}
