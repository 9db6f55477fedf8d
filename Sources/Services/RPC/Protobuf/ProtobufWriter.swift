import ApusPrimitives

final class ProtobufWriter {
    private struct Memory {
        var start: UnsafeMutableRawPointer
        var count = 0
        var capacity: Int
        /// Whether the nested message that is being written turned out to be a nil `Optional`. A nil field must be
        /// omitted, but its tag is already in the buffer. `close(_:)` checks this flag and removes the tag.
        var sawNil = false
        var depth = 0
    }

    /// The maximum nesting of messages, which matches the limit of other implementations.
    static let maximumDepth = 100

    // Kept behind a pointer to avoid the exclusivity checks on class properties.
    private let memory: UnsafeMutablePointer<Memory>

    init(capacity: Int = 256) {
        memory = .allocate(capacity: 1)
        memory.initialize(to: Memory(start: .allocate(byteCount: capacity, alignment: 1), capacity: capacity))
    }

    deinit {
        memory.pointee.start.deallocate()
        memory.deallocate()
    }

    var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: memory.pointee.start, count: memory.pointee.count)
    }

    @inline(__always)
    private func reserve(_ count: Int) {
        if memory.pointee.capacity - memory.pointee.count < count { grow(count) }
    }

    @inline(never)
    private func grow(_ count: Int) {
        let capacity = max(memory.pointee.capacity * 2, memory.pointee.count + count)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 1)
        larger.copyMemory(from: memory.pointee.start, byteCount: memory.pointee.count)
        memory.pointee.start.deallocate()
        memory.pointee.start = larger
        memory.pointee.capacity = capacity
    }

    @inline(__always)
    private func append(_ byte: UInt8) {
        memory.pointee.start.storeBytes(of: byte, toByteOffset: memory.pointee.count, as: UInt8.self)
        memory.pointee.count += 1
    }

    @inline(__always)
    func varint(_ value: UInt64) {
        reserve(10)
        Varint.write(value) { append($0) }
    }

    @inline(__always)
    func tag(_ field: ProtobufField.Pointer) {
        if field.pointee.tag != 0 { varint(UInt64(field.pointee.tag)) }
    }

    @inline(__always)
    func fixed<Value: FixedWidthInteger>(_ value: Value) {
        let size = MemoryLayout<Value>.size
        reserve(size)
        memory.pointee.start.storeBytes(of: value.littleEndian, toByteOffset: memory.pointee.count, as: Value.self)
        memory.pointee.count += size
    }

    @inline(__always)
    func block(_ bytes: UnsafeRawBufferPointer) {
        varint(UInt64(bytes.count))
        guard let start = bytes.baseAddress else { return }
        reserve(bytes.count)
        (memory.pointee.start + memory.pointee.count).copyMemory(from: start, byteCount: bytes.count)
        memory.pointee.count += bytes.count
    }

    struct Opening {
        fileprivate let tag: Int
        fileprivate let body: Int
    }

    /// Begins a length-delimited field. It reserves one byte for the length, and `close` makes room for more if needed.
    func open(_ field: ProtobufField.Pointer) throws -> Opening {
        guard memory.pointee.depth < Self.maximumDepth else {
            throw EncodingError.invalidValue(
                field.pointee.name,
                .init(codingPath: [], debugDescription: "more than \(Self.maximumDepth) nested messages"))
        }
        memory.pointee.depth += 1
        let start = memory.pointee.count
        tag(field)
        reserve(1)
        append(0)
        return Opening(tag: start, body: memory.pointee.count)
    }

    func close(_ opening: Opening) {
        memory.pointee.depth -= 1
        if memory.pointee.sawNil {
            memory.pointee.sawNil = false
            memory.pointee.count = opening.tag
            return
        }
        let length = memory.pointee.count - opening.body
        if length >= 0x80 {
            var more = 0
            var rest = length >> 7
            while rest > 0 {
                more += 1
                rest >>= 7
            }
            reserve(more + 10)
            let body = memory.pointee.start + opening.body
            (body + more).copyMemory(from: body, byteCount: length)
            memory.pointee.count = opening.body - 1
            varint(UInt64(length))
            memory.pointee.count += length
        } else {
            memory.pointee.start.storeBytes(of: UInt8(length), toByteOffset: opening.body - 1, as: UInt8.self)
        }
    }

    func markNil() { memory.pointee.sawNil = true }
}
