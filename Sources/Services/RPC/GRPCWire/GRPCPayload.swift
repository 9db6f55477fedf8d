import ApusGRPC
import NIOCore

/// A call with one message on each side.
struct GRPCPayload: RPCPayload {
    let bytes: ByteBuffer
    let input: MessageCoding
    let output: MessageCoding

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try input.decode(type, from: bytes) }
    func encode(_ value: some Encodable) throws -> ByteBuffer { try output.encode(value) }
}

/// A call with streams.
struct GRPCStreamPayload: RPCStreamPayload {
    let requests: GRPCMessages<ByteBuffer>
    let replies: GRPCMessageWriter<ByteBuffer>
    let input: MessageCoding
    let output: MessageCoding

    func next<Value: Decodable>(_ type: Value.Type) async throws -> Value? {
        try await requests.next().map { try input.decode(type, from: $0) }
    }

    func send(_ value: some Encodable) async throws { try await replies.send(try output.encode(value)) }
}
