import NIOCore

/// A call as it came by a wire, which knows how its values are written.
protocol RPCPayload: Sendable {
    /// The size of the encoded input. The default is 0, for a payload that no client sends.
    var byteCount: Int { get }
    /// - Throws: `Problem` that names the field.
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value
    func encode(_ value: some Encodable) throws -> ByteBuffer
}

extension RPCPayload {
    var byteCount: Int { 0 }

    /// - Throws: `Problem` 502: an answer that does not fit is no fault of whoever called.
    func decodeAnswer<Value: Decodable>(_ type: Value.Type) throws -> Value {
        do {
            return try decode(Value.self)
        } catch {
            throw Problem.undecodable(error)
        }
    }
}

/// The two streams of a call, still written as the wire has them.
protocol RPCStreamPayload: Sendable {
    /// Nil at the end.
    func next<Value: Decodable>(_ type: Value.Type) async throws -> Value?
    func send(_ value: some Encodable) async throws
}

/// A method of a service as wires see it: without its types.
final class RPCHandler: Sendable {
    enum Body: Sendable {
        case unary(@Sendable (any RPCPayload) async throws -> ByteBuffer)
        case streaming(@Sendable (any RPCStreamPayload) async throws -> Void)
    }

    let signature: RPCSignature
    let input: any (Codable & Sendable).Type
    let output: any (Codable & Sendable).Type
    let body: Body
    /// The queue of a batch handler.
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
