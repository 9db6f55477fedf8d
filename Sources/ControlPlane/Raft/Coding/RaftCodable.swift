public import ApusPrimitives

/// A value with a binary encoding for disk and network: a version byte, then the value.
///
/// The encoding has no checksum or length prefix, so the caller must frame it. Decoding rejects values that are
/// structurally invalid or could overflow in `Raft`'s arithmetic; `Raft.step(_:)` checks the rest.
public protocol RaftCodable: Sendable {
    /// Writes the value without the leading format version byte, which `encode(to:)` adds.
    func write(to writer: inout ByteWriter)

    /// Reads the output of `write(to:)`, in format version 1.
    init(reading reader: inout ByteReader) throws(ByteReader.Malformed)
}

extension RaftCodable {
    /// Writes the format version byte, followed by the value.
    public func encode(to writer: inout ByteWriter) {
        writer.write(RaftFormat.version)
        write(to: &writer)
    }

    public func encoded() -> [UInt8] {
        var writer = ByteWriter(reservingCapacity: 64)
        encode(to: &writer)
        return writer.bytes
    }

    /// Reads one value and leaves the remaining bytes unread.
    /// - Throws: `ByteReader.Malformed`, with the offset of the first invalid byte.
    public init(from reader: inout ByteReader) throws(ByteReader.Malformed) {
        let offset = reader.offset
        guard try reader.read(UInt8.self) == RaftFormat.version else {
            throw ByteReader.Malformed(offset: offset, expected: "version \(RaftFormat.version) of the format")
        }
        self = try Self(reading: &reader)
    }

    /// Decodes the output of `encoded()`.
    /// - Throws: `ByteReader.Malformed` if the encoding is invalid, or if any bytes remain after the value.
    public init(decoding bytes: ArraySlice<UInt8>) throws(ByteReader.Malformed) {
        var reader = ByteReader(bytes)
        self = try Self(from: &reader)
        guard reader.remaining == 0 else {
            throw ByteReader.Malformed(offset: reader.offset, expected: "the end")
        }
    }

    public init(decoding bytes: [UInt8]) throws(ByteReader.Malformed) {
        try self.init(decoding: bytes[...])
    }
}

enum RaftFormat {
    /// The first byte of every encoding. Decoders reject unknown versions.
    static let version: UInt8 = 1
    /// Indexes, terms and offsets are below 2^62, so that sums of two of them never overflow.
    static let numberLimit: UInt64 = 1 << 62
}
