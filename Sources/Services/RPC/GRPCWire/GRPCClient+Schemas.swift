import ApusGRPC
import ApusPrimitives
import ApusResilience
import NIOCore

extension GRPCClient {
    /// After a server has reported a schema mismatch, requests include a JSON copy of their input for this long.
    private static let mismatchLifetime: Duration = .seconds(60)
    /// A stream message is sent as protobuf plus a JSON copy, in case the server has a different schema. Above this
    /// size the copy is omitted, because the total could exceed the server's size limit.
    private static let maxNamedStreamBytes: Int = 64 * 1024
    /// Maps the hash of an input schema to the time until which requests with that schema include a JSON copy. Entries
    /// are not kept per server. That is harmless, because a server that does not need the copy ignores it.
    private static let mismatches: Locked<[UInt64: MonotonicTime]> = Locked([:])

    /// Makes a unary call in plain protobuf. If the server reports that its schema differs, repeats the call with a
    /// JSON copy of the input, which the server can decode by field name.
    ///
    /// - Throws: the errors of `unary(raw:_:options:)`; `EncodingError`.
    func reply<Input, Output>(
        to method: RPCMethod<Input, Output>, _ input: Input, encoded: ByteBuffer, options: GRPCCallOptions
    ) async throws -> ByteBuffer {
        let fingerprint: SchemaFingerprint = .of(Input.self, Output.self)
        let options: GRPCCallOptions = options.announcing(fingerprint)
        if Self.mismatches.withLock({ $0[fingerprint.input] }).map({ $0 > TimeSource.continuous.now() }) != true {
            do {
                return try await unary(raw: method.signature.path, encoded, options: options)
            } catch let error as GRPCError where error.metadata[GRPCCodings.metadataName] != nil {
                let end: MonotonicTime = TimeSource.continuous.now() + Self.mismatchLifetime
                Self.mismatches.withLock { $0[fingerprint.input] = end }
            }
        }
        let named: ByteBuffer = try NamedField.request.encode(input, before: encoded)
        return try await unary(raw: method.signature.path, named, options: options)
    }

    /// Encodes a stream message as protobuf, and adds a JSON copy that a server with a different schema can read. Large
    /// messages and protoc-generated types (whose `coding` is not `.shaped`) get no copy.
    ///
    /// The copy is sent up front because a stream, unlike a unary call, cannot be retried after a schema mismatch.
    static func streamMessage(_ value: some Encodable, _ coding: MessageCoding) throws -> ByteBuffer {
        let protobuf: ByteBuffer = try coding.encode(value)
        guard case .shaped = coding, protobuf.readableBytes <= maxNamedStreamBytes else { return protobuf }
        return try NamedField.request.encode(value, before: protobuf)
    }
}

extension GRPCCallOptions {
    func announcing(_ fingerprint: SchemaFingerprint) -> GRPCCallOptions {
        var options: GRPCCallOptions = self
        let text: String = "\(String(fingerprint.input, radix: 16)).\(String(fingerprint.output, radix: 16))"
        options.metadata.add(text, for: GRPCCodings.metadataName)
        return options
    }
}
