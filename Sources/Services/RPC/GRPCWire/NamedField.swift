import Foundation
import NIOCore

/// An optional first field of a gRPC message, which holds the whole value as JSON.
///
/// Protobuf identifies fields by number, so a peer with another version of the schema could misread the message. An
/// Apus peer whose schema hash differs decodes the JSON instead, which identifies fields by name. The extra field's
/// number is in protobuf's reserved range, so other gRPC programs skip it.
enum NamedField: UInt32 {
    /// The encoded protobuf tags of field 19,000 (requests) and field 19,001 (replies). Requests and replies use
    /// different fields because a server may echo a request's unknown fields, and the client must not mistake its own
    /// JSON for the reply.
    case request = 0xC2_A309
    case reply = 0xCA_A309

    /// The size of the field's length prefix in bytes. The prefix is a varint that is always padded to this size.
    private static let lengthBytes: Int = 4
    private static let tagBytes: Int = 3

    /// Returns a protobuf message that starts with this field, which holds `value` as JSON.
    /// - Parameter protobuf: the ordinary protobuf encoding of `value`, which is appended for peers that ignore the
    ///   JSON field. Omit it if the peer is known to read the JSON.
    /// - Throws: `EncodingError`; `Problem` 413 if the JSON is too long for the length prefix.
    func encode(_ value: some Encodable, before protobuf: ByteBuffer = ByteBuffer()) throws -> ByteBuffer {
        let json: Data = try ExactJSON.encode(value)
        let limit: Int = 1 << (7 * Self.lengthBytes) - 1
        guard json.count <= limit else { throw Problem.payloadTooLarge(limit: limit) }
        var bytes = ByteBuffer()
        bytes.writeMultipleIntegers(UInt8(rawValue >> 16), UInt16(rawValue & 0xFFFF))
        for index in 0..<Self.lengthBytes {
            bytes.writeInteger(UInt8(json.count >> (7 * index) & 0x7F) | (index < Self.lengthBytes - 1 ? 0x80 : 0))
        }
        bytes.writeBytes(json)
        bytes.writeImmutableBuffer(protobuf)
        return bytes
    }

    func json(in message: ByteBuffer) -> Data? {
        guard let start = message.peekInteger(as: UInt32.self), start >> 8 == rawValue else { return nil }
        var rest: ByteBuffer = message
        rest.moveReaderIndex(forwardBy: Self.tagBytes)
        let length: Int? = rest.readBytes(length: Self.lengthBytes)?.reversed().reduce(0) { $0 << 7 | Int($1 & 0x7F) }
        return length.flatMap { rest.readBytes(length: $0) }.map { Data($0) }
    }
}

extension MessageCoding {
    func decodeReply<Value: Decodable>(_ type: Value.Type, from bytes: ByteBuffer) throws -> Value {
        try NamedField.reply.json(in: bytes).map { try ExactJSON.decode(type, from: $0) } ?? decode(type, from: bytes)
    }
}
