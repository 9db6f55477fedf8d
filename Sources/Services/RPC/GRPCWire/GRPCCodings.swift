import ApusGRPC
import NIOCore

/// Decodes a method's requests and encodes its replies.
///
/// Messages normally identify their fields by number. If the client's schema hash differs from the server's, the
/// numbers may not match, so the messages carry field names instead.
struct GRPCCodings: Sendable {
    /// The metadata key under which a client sends its schema hashes. A server puts the same key in an error's metadata
    /// to ask the client to repeat the request with field names.
    static let metadataName: String = "apus-schema"

    private let input: MessageCoding
    private let output: MessageCoding
    private let fingerprint: SchemaFingerprint
    private var readsNames: Bool = false
    private var writesNames: Bool = false

    init(_ handler: RPCHandler) throws(TypeSchema.Unknown) {
        input = try MessageCoding(handler.input)
        output = try MessageCoding(handler.output)
        fingerprint = handler.fingerprint
    }

    func adapted(to head: GRPCRequestHead) -> GRPCCodings {
        let sent: [UInt64]? = head.text("apus-schema")?.utf8.split(separator: UInt8(ascii: "."), maxSplits: 1)
            .compactMap { UInt64(Substring($0), radix: 16) }
        guard let sent, sent.count == 2 else { return self }
        func differ(_ own: UInt64, _ other: UInt64) -> Bool {
            own != other && own != SchemaFingerprint.generated && other != SchemaFingerprint.generated
        }
        var codings: GRPCCodings = self
        codings.readsNames = differ(fingerprint.input, sent[0])
        codings.writesNames = differ(fingerprint.output, sent[1])
        return codings
    }

    /// If the client's input schema differs from the server's (`readsNames`), field numbers may not match. The request
    /// must then identify its fields by name. Throws a `GRPCError` if the names are needed but missing.
    func check(_ request: ByteBuffer) throws {
        guard readsNames, NamedField.request.json(in: request) == nil else { return }
        var error = GRPCError(.failedPrecondition, "The caller has another schema, and the message has no field names.")
        error.metadata.add("differs", for: Self.metadataName)
        throw error
    }

    func decode<Value: Decodable>(_ type: Value.Type, from request: ByteBuffer) throws -> Value {
        if readsNames, let json = NamedField.request.json(in: request) { return try ExactJSON.decode(type, from: json) }
        try check(request)
        return try input.decode(type, from: request)
    }

    func encode(_ value: some Encodable) throws -> ByteBuffer {
        try writesNames ? NamedField.reply.encode(value) : output.encode(value)
    }
}
