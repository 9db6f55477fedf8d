import ApusHTTP
import NIOCore

/// Splits a stream's data into messages: a one-byte flag, a four-byte length and the content (gRPC over HTTP/2,
/// "Length-Prefixed-Message"). A message that arrives in one chunk is not copied.
struct MessageDecoder {
    /// The maximum size of a message in bytes, before and after decompression.
    let limit: Int
    var encoding = MessageEncoding.identity
    /// Whether the `grpc-encoding` header is `deflate`. Only requests may use it: responses are never deflated.
    var isDeflated: Bool = false
    private var pending = ByteBuffer()

    static let prefixBytes = 5

    init(limit: Int) {
        self.limit = limit
    }

    var pendingBytes: Int { pending.readableBytes }

    mutating func append(_ data: ByteBuffer) {
        if pending.readableBytes == 0 {
            pending = data
            return
        }
        var data = data
        if pending.readerIndex > 0 {
            // `pending` starts with bytes that were already read. To free them, move the unread ones to a new buffer.
            var rest = ByteBuffer()
            rest.reserveCapacity(pending.readableBytes + data.readableBytes)
            rest.writeBuffer(&pending)
            pending = rest
        }
        pending.writeBuffer(&data)
    }

    /// Returns the next message, or nil while it is incomplete.
    ///
    /// - Throws: `.resourceExhausted` as soon as the length is known to exceed the limit; `.internalError` for an
    ///   invalid flag, or for a compressed message without a `grpc-encoding`.
    mutating func next() throws(GRPCError) -> ByteBuffer? {
        guard pending.readableBytes >= Self.prefixBytes else { return nil }
        let start = pending.readerIndex
        let flag: UInt8 = pending.getInteger(at: start)!
        let length = Int(pending.getInteger(at: start + 1, as: UInt32.self)!)
        guard length <= limit else { throw MessageLimit.receivedTooLarge(length, limit: limit) }
        guard flag <= 1 else {
            throw GRPCError(.internalError, "invalid message flag \(flag)", reach: .answered)
        }
        guard pending.readableBytes >= Self.prefixBytes + length else { return nil }
        pending.moveReaderIndex(forwardBy: Self.prefixBytes)
        let message = pending.readSlice(length: length)!
        if pending.readableBytes == 0 { pending = ByteBuffer() }
        guard flag == 1 else { return message }
        return try decompress(message)
    }

    private func decompress(_ message: ByteBuffer) throws(GRPCError) -> ByteBuffer {
        guard isDeflated || encoding == .gzip else {
            throw GRPCError(.internalError, "compressed message without a grpc-encoding", reach: .answered)
        }
        do {
            if isDeflated { return try Gzip.decompress(deflated: message, limit: limit) }
            return try Gzip.decompress(message, limit: limit)
        } catch {
            switch error {
            case .tooLarge: throw MessageLimit.tooLarge("a decompressed message", limit: limit)
            case .invalid(let format):
                throw GRPCError(.internalError, "a compressed message is not valid \(format)", reach: .answered)
            case .outOfMemory: throw GRPCError(.internalError, error.description, reach: .answered)
            }
        }
    }

    /// Stores the single message of a unary call in `message`, once all of its bytes have arrived.
    ///
    /// - Throws: the errors of `next()`, or `.internalError` if there is a second message.
    mutating func takeOnly(into message: inout ByteBuffer?) throws(GRPCError) {
        while let next = try next() {
            guard message == nil else { throw GRPCError(.internalError, "a second message in a unary call") }
            message = next
        }
    }
}
