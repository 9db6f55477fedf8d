import NIOCore
import SwiftProtobuf

/// The protobuf codec of one type. `shaped` uses a schema inferred from `Codable`; `generated` uses protoc's code.
// Safe: the `ProtobufField` that `shaped` points to is never changed or freed.
enum MessageCoding: @unchecked Sendable {
    case shaped(ProtobufField.Pointer)
    case generated

    init(_ type: any Decodable.Type) throws(TypeSchema.Unknown) {
        self = type is any Message.Type ? .generated : .shaped(try ProtobufShapes.of(type))
    }

    /// Returns `value` as a protobuf message. Throws `EncodingError` or `SwiftProtobufError`.
    func encode<Value: Encodable>(_ value: Value) throws -> ByteBuffer {
        switch self {
        case .shaped(let root): return try ProtobufEncoder.encode(value, root) { ByteBuffer(bytes: $0) }
        case .generated: return ByteBuffer(bytes: try (value as! any Message).serializedBytes() as [UInt8])
        }
    }

    /// Decodes a protobuf message. Invalid bytes throw `Problem` 422, which names the invalid field if it is known.
    func decode<Value: Decodable>(_ type: Value.Type, from bytes: ByteBuffer) throws -> Value {
        do {
            return try bytes.withUnsafeReadableBytes { bytes in
                switch self {
                case .shaped(let root): return try ProtobufReader.read(type, root, from: bytes)
                case .generated: return try (type as! any Message.Type).init(serializedBytes: Array(bytes)) as! Value
                }
            }
        } catch let error as DecodingError {
            throw Problem(error)
        } catch is BinaryDecodingError {
            throw Problem.unprocessable("The body is not a valid message of this type.")
        } catch is SwiftProtobufError {
            throw Problem.unprocessable("The body is not a valid message of this type.")
        }
    }
}
