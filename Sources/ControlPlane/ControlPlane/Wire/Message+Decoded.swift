import ApusGRPC
import NIOCore
import SwiftProtobuf

extension Message {
    /// Decodes a client's request. Throws `GRPCError` `.invalidArgument` if the bytes are malformed.
    static func decoded(_ bytes: ByteBuffer) throws(GRPCError) -> Self {
        do {
            return try bytes.withUnsafeReadableBytes { try Self(serializedBytes: $0.isEmpty ? [] : Array($0)) }
        } catch {
            throw GRPCError(.invalidArgument, "the request is not a \(Self.protoMessageName)", cause: error)
        }
    }
}
