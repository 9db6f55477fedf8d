public import ApusPrimitives

/// An error for bytes that do not encode a value of the requested type.
public struct CRDTDecodingError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Machine-readable reason. The set may grow.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        public static let damaged = Code(rawValue: "damaged")
        /// A newer program wrote the bytes.
        package static let unknownVersion = Code(rawValue: "unknown version")
        package static let otherType = Code(rawValue: "other type")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String

    public var description: String { "\(code.rawValue): \(message)" }
}

private let formatVersion: UInt8 = 1
private let checksumBytes = 4

extension CRDT {
    /// Encodes the format version, the CRC-32C of `typeName`, the context, the changes, and a CRC-32C of all that.
    /// Equal values give equal bytes.
    public func encoded() -> Bytes {
        var writer = ByteWriter()
        writer.write(formatVersion)
        writer.write(CRC32C.checksum(Self.typeName.utf8))
        dots.encode(into: &writer)
        writer.write(CRC32C.checksum(writer.bytes))
        return Bytes(writer.bytes)
    }

    /// Decodes the output of `encoded`. The bytes may be untrusted.
    public init(decoding bytes: Bytes) throws(CRDTDecodingError) {
        let content = bytes.array.dropLast(checksumBytes)
        var (reader, end) = (ByteReader(content), ByteReader(bytes.array.suffix(checksumBytes)))
        guard (try? end.read(UInt32.self)) == CRC32C.checksum(content), let version = try? reader.read(UInt8.self)
        else {
            throw CRDTDecodingError(code: .damaged, message: "the checksum of \(bytes.count) bytes is wrong")
        }
        guard version == formatVersion else {
            throw CRDTDecodingError(
                code: .unknownVersion, message: "the format is \(version), and this program reads \(formatVersion)")
        }
        guard (try? reader.read(UInt32.self)) == CRC32C.checksum(Self.typeName.utf8) else {
            throw CRDTDecodingError(code: .otherType, message: "the value is no \(Self.typeName)")
        }
        self.init()
        do {
            dots = try DotStore(from: &reader)
            try reader.require(reader.remaining == 0, "the end")
        } catch {
            throw CRDTDecodingError(code: .damaged, message: error.description)
        }
    }
}
