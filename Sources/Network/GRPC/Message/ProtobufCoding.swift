import NIOCore
import SwiftProtobuf

enum ProtobufCoding {
    @Sendable
    static func encode(_ message: some Message) throws -> ByteBuffer {
        let bytes: [UInt8] = try message.serializedBytes()
        return ByteBuffer(bytes: bytes)
    }

    /// - Throws: `.invalidArgument` if the bytes do not decode, because the client that sent them is at fault.
    @Sendable
    static func decodeRequest<Request: Message>(_ bytes: ByteBuffer) throws -> Request {
        do {
            return try decode(bytes)
        } catch {
            throw GRPCError(
                .invalidArgument, "the request is not a \(Request.protoMessageName)", reach: .answered, cause: error)
        }
    }

    /// - Throws: `.internalError` if the bytes do not decode, because the server that sent them is at fault.
    @Sendable
    static func decodeReply<Reply: Message>(_ bytes: ByteBuffer) throws -> Reply {
        do {
            return try decode(bytes)
        } catch {
            throw GRPCError(
                .internalError, "the response is not a \(Reply.protoMessageName)", reach: .answered, cause: error)
        }
    }

    private static func decode<Value: Message>(_ bytes: ByteBuffer) throws -> Value {
        try bytes.withUnsafeReadableBytes { bytes in
            try Value(serializedBytes: bytes.isEmpty ? [] : Array(bytes))
        }
    }
}
