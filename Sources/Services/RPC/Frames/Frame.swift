import NIOCore

/// A frame of the protocol between Apus services. docs/internals/frames.md has the format.
struct Frame: Equatable, Sendable {
    enum Kind: UInt8, CaseIterable, Sendable {
        /// The server's first frame: `call` is the limit of calls in flight. Its payload is the size of the
        /// longest envelope (4 bytes), feature bits (1 byte) and the fingerprints of the methods (8 bytes each);
        /// earlier releases send less.
        case hello = 1
        /// Begins a call: a `FrameCallHead`, then the input.
        case call
        /// Begins a streaming call: a `FrameCallHead`, then `FrameValue.byNameFlag` if the peers' schemas differ.
        case open
        /// One value of a stream.
        case value
        /// The client sends no more values.
        case end
        /// Grants flow-control credit in bytes. The server accepts an `open` by granting zero credit.
        case credit
        /// The client gave up; the server still ends the call.
        case cancel
        /// Ends a call successfully. The payload is the output, or is empty for a streaming call.
        case result
        /// Ends a call with a problem, or ends the connection if `call` is 0.
        case failure
        /// Announces that the server has not started, and will not start, any call with an ID above `call`.
        case goAway
        /// Begins several calls of one method, numbered from `call` on: a `FrameEnvelope`.
        case envelope
    }

    /// The client's first bytes. No other protocol on the port begins with a zero.
    static let preface = Array("\0APUS/1\n".utf8)
    /// The header size: 4 bytes for the payload length, 1 for the kind and 8 for the call ID.
    static let headerBytes = 13
    /// The `hello` feature bit of a server that accepts bearer tokens in call heads.
    static let tokensFeature: UInt8 = 1
    /// The `hello` feature bit of a server that sends its schema hashes and can decode values by field name.
    static let schemasFeature: UInt8 = 2

    let kind: Kind
    /// The call ID, which the client assigns in ascending order from 1.
    let call: UInt64
    let payload: ByteBuffer

    init(_ kind: Kind, _ call: UInt64, _ payload: ByteBuffer = ByteBuffer()) {
        (self.kind, self.call, self.payload) = (kind, call, payload)
    }

    func write(to output: inout ByteBuffer) {
        output.writeMultipleIntegers(UInt32(payload.readableBytes), kind.rawValue, call)
        output.writeImmutableBuffer(payload)
    }
}

extension Frame {
    init(_ problem: Problem, for call: UInt64) {
        let bytes = try? JSONCoding.encode(WholeProblem(problem))
        self.init(.failure, call, ByteBuffer(bytes: bytes ?? []))
    }

    /// The problem in a `failure` frame.
    var problem: Problem {
        guard let sent = try? JSONCoding.decode(WholeProblem.self, from: payload.readableBytesView).restored,
            (400...599).contains(sent.status)
        else { return .badGateway("The server's error could not be decoded.") }
        return sent
    }
}
