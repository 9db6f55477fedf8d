package import ApusGRPC
import Foundation
import NIOCore
import SwiftProtobuf

/// The `google.api.HttpBody` message. It is attached to a gRPC status as a detail, and holds the `Problem` as JSON.
private struct HTTPBody: Codable {
    var contentType: String
    var data: Data

    static let type = "google.api.HttpBody"
    static let coding = Result { try MessageCoding(HTTPBody.self) }
}

extension GRPCError {
    /// - Parameter cause: the underlying error, which is only logged.
    package init(_ problem: Problem, cause: (any Error)? = nil) {
        self.init(GRPCStatusTable.code(of: problem.status), problem.detail ?? problem.title, cause: cause)
        let body = HTTPBody(contentType: Problem.contentType, data: Data(problem.encoded()))
        if let bytes = try? HTTPBody.coding.get().encode(body) {
            details = [
                .with {
                    $0.typeURL = "type.googleapis.com/\(HTTPBody.type)"
                    $0.value = Data(bytes.readableBytesView)
                }
            ]
        }
        for (name, value) in problem.headers.sorted(by: { $0.key < $1.key }) { metadata.add(value, for: name) }
    }

    /// This gRPC error as the `Problem` that the client throws to its caller.
    package var receivedProblem: Problem { Problem(self).received }

    init(handler error: any Error) {
        switch error {
        case let error as GRPCError: self = error
        case let problem as Problem: self.init(problem)
        default: self.init(.internalError(), cause: error)
        }
    }
}

extension Problem {
    /// Decodes the `Problem` in the error's details. If there is none, derives one from the gRPC code and message.
    init(_ error: GRPCError) {
        let sent = error.details.first { $0.typeURL.hasSuffix("/\(HTTPBody.type)") }.flatMap { detail in
            let body = try? HTTPBody.coding.get().decode(HTTPBody.self, from: ByteBuffer(bytes: detail.value))
            guard let body, body.contentType == Problem.contentType else { return Problem?.none }
            return try? JSONCoding.decode(Problem.self, from: body.data)
        }
        let status = GRPCStatusTable.status(of: error.code)
        self = sent ?? Problem(status: status, detail: error.message.isEmpty ? nil : error.message)
        let own = [ServiceResponse.unprocessedHeader, ServiceResponse.failedServiceHeader]
        for name in ["Retry-After", "Allow", "WWW-Authenticate"] + own {
            if let value = error.metadata[name.lowercased()] { headers[name] = value }
        }
        isBeforeWork = error.mayRepeat
    }
}
