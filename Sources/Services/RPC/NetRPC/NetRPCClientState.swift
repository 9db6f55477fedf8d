import NIOCore

/// The client's state machine, without I/O. It encodes calls, and decodes results with their sequence numbers.
struct NetRPCClientState {
    typealias Outcome = (sequence: UInt64, result: Result<any RPCPayload, NetRPCError>)

    private var codec: NetRPCCodec
    private var output = ByteBuffer()
    /// The bytes of the response to HTTP CONNECT that have arrived so far; nil once calls may be sent.
    private var opening: ByteBuffer?
    private var greeting: String?
    private var nextSequence: UInt64 = 0

    /// - Parameter path: the CONNECT path; nil to skip the handshake.
    init(_ codec: NetRPCClient.Codec, path: String?, maxBytes: Int) {
        self.codec =
            switch codec {
            case .gob: .gob(NetRPCGob(isServer: false, maxBytes: maxBytes))
            case .json: .json(NetRPCJSON(maxBytes: maxBytes))
            }
        greeting = path.map(NetRPCConnect.request)
        opening = path.map { _ in ByteBuffer() }
    }

    var heldBytes: Int { output.readableBytes }

    mutating func call(_ method: String, _ input: ByteBuffer, token: BearerToken? = nil) -> UInt64 {
        let sequence = nextSequence
        nextSequence += 1
        if case .json = codec {
            output.writeImmutableBuffer(NetRPCJSON.request(method, id: sequence, input, token: token))
        } else {
            var header = NetRPCHeader(method: method, sequence: sequence)
            header.authorization = token?.field
            codec.write(header, input, to: &output)
        }
        return sequence
    }

    mutating func takeOutput() -> ByteBuffer? {
        if let greeting {
            self.greeting = nil
            return ByteBuffer(string: greeting)
        }
        guard opening == nil, output.readableBytes > 0 else { return nil }
        defer { output = ByteBuffer() }
        return output
    }

    /// - Throws: `Problem` if the server rejects CONNECT.
    mutating func receive(_ bytes: ByteBuffer) throws {
        var bytes = bytes
        if var opening {
            opening.writeImmutableBuffer(bytes)
            self.opening = opening
            guard let rest = try NetRPCConnect.accepted(opening) else { return }
            self.opening = nil
            bytes = rest
        }
        codec.append(bytes)
    }

    /// Returns the next complete response. After it throws, the connection is unusable.
    mutating func next() throws -> Outcome? {
        guard opening == nil else { return nil }
        return try codec.next(
            gob: { header, value in
                let error = header.error.isEmpty ? nil : NetRPCError(header.error)
                return (header.sequence, error.map(Result.failure) ?? .success(NetRPCGobPayload(value: value)))
            }, json: NetRPCJSON.outcome)
    }
}
