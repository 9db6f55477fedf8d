import ApusGRPC
import ApusPrimitives
import ApusResilience
import NIOCore

extension GRPCClient {
    /// How long requests include field names after a server reports a schema mismatch.
    private static let mismatchLifetime: Duration = .seconds(60)
    /// Stream messages above this size omit the field names, so that they stay within the server's size limit.
    private static let maxNamedStreamBytes: Int = 64 * 1024
    /// The time until which requests include field names, by the hash of the input schema. It is not kept per server,
    /// because every server can read a message with field names.
    private static let mismatches: Locked<[UInt64: MonotonicTime]> = Locked([:])

    /// Calls with field numbers only, and retries with field names if the server reports a schema mismatch.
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

    /// Encodes a value with both field names and field numbers, because a stream cannot be retried.
    static func streamMessage(_ value: some Encodable, _ coding: MessageCoding) throws -> ByteBuffer {
        let positions: ByteBuffer = try coding.encode(value)
        guard case .shaped = coding, positions.readableBytes <= maxNamedStreamBytes else { return positions }
        return try NamedField.request.encode(value, before: positions)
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
