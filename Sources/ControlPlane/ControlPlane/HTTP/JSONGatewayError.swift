import ApusGRPC
import ApusJSON
import ApusObservability
import NIOCore
import NIOHTTP1
import SwiftProtobuf

/// An error as etcd's gateway returns it: gRPC's status code, and the corresponding HTTP status.
struct JSONGatewayError {
    let code: GRPCCode
    let message: String

    /// Converts an error. As in etcd, invalid JSON is `unknown` in a stream, and `invalidArgument` in a unary call.
    init(_ error: any Error, isStream: Bool = false) {
        switch error {
        case let error as JSONScanner.Malformed:
            (code, message) = (isStream ? .unknown : .invalidArgument, "invalid JSON: \(error)")
        case let error as GRPCError: (code, message) = (error.code, error.message)
        case is JSONDecodingError, is JSONGatewayRoute.BadValue:
            (code, message) = (isStream ? .unknown : .invalidArgument, "\(error)")
        case is CancellationError: (code, message) = (.cancelled, "context canceled")
        default: (code, message) = (.unknown, "\(error)")
        }
    }

    var status: HTTPResponseStatus {
        switch code {
        case .cancelled: .requestTimeout
        case .invalidArgument, .failedPrecondition, .outOfRange: .badRequest
        case .deadlineExceeded: .gatewayTimeout
        case .notFound: .notFound
        case .alreadyExists, .aborted: .conflict
        case .permissionDenied: .forbidden
        case .unauthenticated: .unauthorized
        case .resourceExhausted: .tooManyRequests
        case .unimplemented: .notImplemented
        case .unavailable: .serviceUnavailable
        default: .internalServerError
        }
    }

    var response: HTTPResponse {
        let text = JSONText.quoted(message)
        return HTTPResponse(
            status, type: "application/json",
            ByteBuffer(string: "{\"error\":\(text),\"code\":\(code.rawValue),\"message\":\(text)}"))
    }

    /// The error as a line of JSON, for a streaming response whose HTTP status and headers were already sent.
    var line: String {
        "{\"error\":{\"grpc_code\":\(code.rawValue),\"http_code\":\(status.code),\"message\":\(JSONText.quoted(message))"
            + ",\"http_status\":\(JSONText.quoted(status.reasonPhrase))}}\n"
    }
}
