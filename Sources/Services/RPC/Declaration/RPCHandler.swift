import NIOCore

/// The bytes of a received message, in some RPC protocol. It can also encode a reply in that same protocol.
protocol RPCPayload: Sendable {
    /// The encoded size, which is checked against a method's input limit. It is 0 by default.
    var byteCount: Int { get }
    /// - Throws: a `Problem` that names the field that could not be decoded.
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value
    func encode(_ value: some Encodable) throws -> ByteBuffer
}

extension RPCPayload {
    var byteCount: Int { 0 }

    /// - Throws: `Problem` 502, because an undecodable response is not the caller's fault.
    func decodeReply<Value: Decodable>(_ type: Value.Type) throws -> Value {
        do {
            return try decode(Value.self)
        } catch {
            throw Problem.undecodable(error)
        }
    }
}

protocol RPCStreamPayload: Sendable {
    /// Returns nil at the end of the stream.
    func next<Value: Decodable>(_ type: Value.Type) async throws -> Value?
    func send(_ value: some Encodable) async throws
}

/// A type-erased method of a service, as the protocol servers use it.
final class RPCHandler: Sendable {
    enum Body: Sendable {
        case unary(@Sendable (any RPCPayload) async throws -> ByteBuffer)
        case streaming(@Sendable (any RPCStreamPayload) async throws -> Void)
    }

    let signature: RPCSignature
    let input: any (Codable & Sendable).Type
    let output: any (Codable & Sendable).Type
    let body: Body
    let batchQueue: (any BatchHolding)?

    init(
        signature: RPCSignature, input: any (Codable & Sendable).Type, output: any (Codable & Sendable).Type,
        body: Body,
        batchQueue: (any BatchHolding)?
    ) {
        (self.signature, self.input, self.output, self.body) = (signature, input, output, body)
        self.batchQueue = batchQueue
    }
}
