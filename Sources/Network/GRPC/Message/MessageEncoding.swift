import ApusHTTP
import NIOCore

/// How messages are compressed on the wire.
public enum MessageEncoding: String, Hashable, Sendable {
    case identity
    case gzip

    /// The encodings that both the client and the server can decode, as listed in the `grpc-accept-encoding` header.
    static let accepted = "identity,gzip"

    /// Checks the size of an outgoing message, and compresses it with gzip if `compresses` is true.
    ///
    /// - Throws: `.resourceExhausted` above `limit` bytes.
    @inline(__always)
    static func prepare(
        _ message: ByteBuffer, compresses: Bool, limit: Int
    ) throws(GRPCError) -> (bytes: ByteBuffer, isCompressed: Bool) {
        guard message.readableBytes <= limit else {
            throw MessageLimit.tooLarge("a message to send", of: message.readableBytes, limit: limit)
        }
        guard compresses else { return (message, false) }
        do { return (try Gzip.compress(message), true) } catch {
            throw GRPCError(.internalError, error.description, reach: .notSent)
        }
    }
}
