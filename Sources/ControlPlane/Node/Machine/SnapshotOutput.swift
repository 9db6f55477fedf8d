public import ApusPrimitives

/// The stream to which a state machine writes its snapshot. It emits checksummed chunks, which bounds memory and lets a
/// restore detect corruption.
public struct SnapshotOutput {
    static let chunkBytes = 64 << 10

    private var buffer = ByteWriter()
    private let sink: ([UInt8]) throws -> Void
    /// The bytes of content flushed so far, excluding framing.
    public private(set) var bytesWritten: UInt64 = 0

    init(sink: @escaping ([UInt8]) throws -> Void) {
        self.sink = sink
        buffer = ByteWriter(reservingCapacity: Self.chunkBytes)
    }

    /// Writes the bytes without a length prefix.
    public mutating func write(raw bytes: some Collection<UInt8>) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            let part = rest.prefix(Self.chunkBytes - buffer.bytes.count)
            buffer.write(raw: part)
            rest = rest.dropFirst(part.count)
            if buffer.bytes.count >= Self.chunkBytes { try flush() }
        }
    }

    /// Writes the length, then the bytes.
    public mutating func write(_ bytes: Bytes) throws {
        try write(UInt64(bytes.count))
        try write(raw: bytes.array)
    }

    /// Writes a varint of 1 to 10 bytes.
    public mutating func write(_ number: UInt64) throws {
        var writer = ByteWriter()
        writer.writeVariable(number)
        try write(raw: writer.bytes)
    }

    private mutating func flush() throws {
        guard !buffer.bytes.isEmpty else { return }
        bytesWritten += UInt64(buffer.bytes.count)
        var frame = ByteWriter(reservingCapacity: buffer.bytes.count + 8)
        frame.write(UInt32(buffer.bytes.count))
        frame.write(CRC32C.checksum(buffer.bytes))
        frame.write(raw: buffer.bytes)
        buffer = ByteWriter(reservingCapacity: Self.chunkBytes)
        try sink(frame.bytes)
    }

    /// Flushes, and writes an end marker, so that a reader can detect a snapshot that was truncated at a chunk's end.
    mutating func finish() throws {
        try flush()
        var end = ByteWriter()
        end.write(0 as UInt32)
        end.write(bytesWritten)
        try sink(end.bytes)
    }
}
