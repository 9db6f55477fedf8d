import NIOCore

/// The payload of a frame that starts several calls of the same method. See docs/internals/frames.md for the format.
///
/// A client sends envelopes only if the server has announced a maximum envelope size in its `hello` frame.
struct FrameEnvelope {
    static let maxCalls = 256
    /// The maximum size of an envelope's payload. A call that exceeds it is sent in its own frame, because batching a
    /// large call gains nothing and delays the other calls.
    static let maxBytes = 64 * 1024

    private(set) var payload = ByteBuffer()
    private let limit: Int
    private var count = 0

    /// - Parameter limit: the longest payload that the server accepts, in bytes.
    init(of method: String, limit: Int) {
        self.limit = limit
        payload.writeFrameText(method)
    }

    /// Appends a call. Returns false, and leaves the envelope unchanged, if the call does not fit.
    mutating func add(_ head: FrameCallHead, _ input: ByteBuffer) -> Bool {
        guard count < Self.maxCalls, payload.readableBytes + input.readableBytes < limit else { return false }
        let end = payload.writerIndex
        head.write(inEnvelope: &payload)
        payload.writeInteger(UInt32(input.readableBytes))
        payload.writeImmutableBuffer(input)
        guard payload.readableBytes <= limit else {
            payload.moveWriterIndex(to: end)
            return false
        }
        count += 1
        return true
    }

    /// Parses an envelope's payload into its calls. The result is never empty.
    static func calls(in payload: ByteBuffer) throws(Problem) -> [(head: FrameCallHead, input: ByteBuffer)] {
        var rest = payload
        let method = try rest.readFrameText("method")
        var calls: [(head: FrameCallHead, input: ByteBuffer)] = []
        repeat {
            guard calls.count < maxCalls else { throw .badRequest("An envelope has more than \(maxCalls) calls.") }
            let head = try FrameCallHead(of: method, reading: &rest)
            guard let input = rest.readLengthPrefixedSlice(as: UInt32.self) else { throw .truncatedCall(in: "value") }
            calls.append((head, input))
        } while rest.readableBytes > 0
        return calls
    }
}
