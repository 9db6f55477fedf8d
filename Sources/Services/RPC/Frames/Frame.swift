import NIOCore

/// A frame of the protocol between Apus services. docs/internals/frames.md has the format.
struct Frame: Equatable, Sendable {
    enum Kind: UInt8, CaseIterable, Sendable {
        /// The server's first frame. Its `call` field holds the limit of calls in flight instead of a call ID. The
        /// payload is the maximum `FrameEnvelope` size (4 bytes), `helloFlags` (1 byte) and a schema hash for each
        /// method (8 bytes each). A client whose own hash differs sends JSON with field names instead of protobuf.
        case hello = 1
        /// Begins a unary call. The payload is a `FrameCallHead` followed by the input.
        case call
        /// Begins a streaming call. The payload is a `FrameCallHead`. If the client's and the server's schemas differ,
        /// the byte `FrameValue.byNameFlag` follows, which makes both sides encode values by field name.
        case open
        case value
        /// The client sends no more values.
        case end
        /// Lets the peer send more bytes on a stream. The server also acknowledges an `open` frame with a credit of 0.
        case credit
        /// The client cancels a call. The server still sends a final `result` or `failure` frame for that call.
        case cancel
        /// Ends a call successfully. The payload is the output, or is empty for a streaming call.
        case result
        /// Ends a call with an error. If the frame's call ID is 0, it ends the whole connection.
        case failure
        /// Announces that the server has not started, and will not start, any call with an ID above `call`.
        case goAway
        /// Begins several calls of one method. The payload is a `FrameEnvelope`. The calls have consecutive IDs,
        /// starting with the frame's call ID.
        case envelope
    }

    /// The bytes that a client sends first. The leading zero distinguishes this protocol from others on the same port.
    static let preface = Array("\0APUS/1\n".utf8)
    /// The header size: 4 bytes for the payload length, 1 for the kind and 8 for the call ID.
    static let headerBytes = 13
    /// The flags of the `hello` frame, which are always set: calls may carry a token, and the schema hashes follow.
    static let helloFlags: UInt8 = 0b11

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

    var problem: Problem {
        guard let sent = try? JSONCoding.decode(WholeProblem.self, from: payload.readableBytesView).restored,
            (400...599).contains(sent.status)
        else { return .badGateway("The server's error could not be decoded.") }
        return sent
    }
}
