import ApusPrimitives

/// The message that the encoders of one `Codable` value share.
final class ProtobufWriter {
    private struct Memory: ~Copyable {
        var builder = ProtobufBuilder()
        /// Whether the nested message that is being written turned out to be a nil `Optional`. A nil field must be
        /// omitted, but its tag is already in the buffer. `close(_:)` checks this flag and removes the tag.
        var sawNil = false
        var depth = 0
    }

    /// The maximum nesting of messages, which matches the limit of other implementations.
    static let maximumDepth = 100

    // Kept behind a pointer to avoid the exclusivity checks on class properties.
    private let memory: UnsafeMutablePointer<Memory>

    init() {
        memory = .allocate(capacity: 1)
        memory.initialize(to: Memory())
    }

    deinit {
        memory.deinitialize(count: 1)
        memory.deallocate()
    }

    /// The message, which is valid until the next write or the end of this object.
    var bytes: UnsafeRawBufferPointer { memory.pointee.builder.withUnsafeBytes { $0 } }

    @inline(__always)
    func varint(_ value: UInt64) { memory.pointee.builder.append(varint: value) }

    @inline(__always)
    func tag(_ field: ProtobufField.Pointer) {
        if field.pointee.tag != 0 { varint(UInt64(field.pointee.tag)) }
    }

    @inline(__always)
    func fixed(_ value: some FixedWidthInteger & BitwiseCopyable) { memory.pointee.builder.append(fixed: value) }

    @inline(__always)
    func block(_ bytes: UnsafeRawBufferPointer) {
        varint(UInt64(bytes.count))
        memory.pointee.builder.append(bytes)
    }

    struct Opening {
        fileprivate let tag: Int
        fileprivate let body: Int
    }

    /// Begins a length-delimited field.
    func open(_ field: ProtobufField.Pointer) throws -> Opening {
        guard memory.pointee.depth < Self.maximumDepth else {
            throw EncodingError.invalidValue(
                field.pointee.name,
                .init(codingPath: [], debugDescription: "more than \(Self.maximumDepth) nested messages"))
        }
        memory.pointee.depth += 1
        let start = memory.pointee.builder.count
        tag(field)
        return Opening(tag: start, body: memory.pointee.builder.beginContent())
    }

    func close(_ opening: Opening) {
        memory.pointee.depth -= 1
        guard memory.pointee.sawNil else { return memory.pointee.builder.endContent(from: opening.body) }
        memory.pointee.sawNil = false
        memory.pointee.builder.truncate(to: opening.tag)
    }

    func markNil() { memory.pointee.sawNil = true }
}
