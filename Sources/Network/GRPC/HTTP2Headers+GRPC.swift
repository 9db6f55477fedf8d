import ApusPrimitives
import ApusText
import Foundation
import SwiftProtobuf

extension HTTP2Headers {
    mutating func append(_ metadata: GRPCMetadata) {
        for entry in metadata.entries {
            switch entry.value {
            // A peer rejects a header value that starts or ends with a space (RFC 9113, 8.2.1), so trim it.
            case .text(let text): append(name: entry.name, value: String(text[...].trimmingBlanks()))
            case .binary(let bytes):
                append(name: entry.name, value: Data(bytes).unpaddedBase64)
            }
        }
    }

    mutating func append(status error: GRPCError) {
        append(.grpcStatus, String(error.code.rawValue))
        if !error.message.isEmpty {
            append(
                .grpcMessage, String(decoding: PercentCoding.encode(error.message), as: UTF8.self), indexing: .literal)
        }
        if let pushback = error.retryPushback {
            append(.grpcRetryPushback, String(pushback.milliseconds), indexing: .literal)
        }
        guard !error.details.isEmpty else { return }
        let status = Google_Rpc_Status.with {
            $0.code = Int32(truncatingIfNeeded: error.code.rawValue)
            $0.message = error.message
            $0.details = error.details
        }
        guard let bytes: [UInt8] = try? status.serializedBytes() else { return }
        append(.grpcStatusDetails, Data(bytes).unpaddedBase64, indexing: .literal)
    }

    /// Returns the error that these fields report, or nil if `grpc-status` is OK. A missing status yields `.unknown`.
    func status(reach: GRPCError.Reach) -> GRPCError? {
        let code = withValue(of: .grpcStatus) { GRPCCode(header: $0) } ?? .unknown
        if code == .ok { return nil }
        let message = withValue(of: .grpcMessage) { PercentCoding.decode(Array($0)) } ?? ""
        var error = GRPCError(code, message, metadata: metadata, reach: reach)
        if let text = string(.grpcRetryPushback) {
            // A negative or non-numeric delay means "do not retry" (gRPC proposal A6).
            error.retryPushback = .milliseconds(Int64(text) ?? -1)
        }
        if let bytes = withValue(of: .grpcStatusDetails, { Data(strictBase64: $0).map(Array.init) }) ?? nil,
            let status = try? Google_Rpc_Status(serializedBytes: bytes)
        {
            error.details = status.details
        }
        return error
    }

    /// Returns the text value of one metadata header. This is cheaper than building the whole `GRPCMetadata`.
    func metadataText(_ name: StaticString) -> String? {
        for index in 0..<count {
            switch known(at: index) {
            case .other, .traceparent, .authorization:
                guard withName(at: index, { $0.isExactly(name) }) else { continue }
                let text = value(at: index)
                if GRPCMetadata.isText(text) { return text }
            default: break
            }
        }
        return nil
    }

    /// The call's custom metadata: all header fields except those that gRPC and HTTP/2 reserve for themselves.
    var metadata: GRPCMetadata {
        var metadata = GRPCMetadata()
        for index in 0..<count {
            switch known(at: index) {
            case .other, .traceparent, .authorization:
                _ = metadata.receive(name: name(at: index), value: value(at: index))
            default: break
            }
        }
        return metadata
    }
}
