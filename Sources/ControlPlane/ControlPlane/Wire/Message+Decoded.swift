import ApusGRPC
import NIOCore
import SwiftProtobuf

extension Message {
    /// - Throws: `GRPCError` `.invalidArgument`, because the client sent the malformed message.
    static func decoded(_ bytes: ByteBuffer) throws(GRPCError) -> Self {
        do {
            return try bytes.withUnsafeReadableBytes { try Self(serializedBytes: $0.isEmpty ? [] : Array($0)) }
        } catch {
            throw GRPCError(.invalidArgument, "the request is not a \(Self.protoMessageName)", cause: error)
        }
    }
}
