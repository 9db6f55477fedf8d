public import ApusRPC
package import HTTPTypes
package import Hummingbird
import NIOCore

/// The body that an HTTP port sends for an error.
///
/// It applies to every error: those that handlers throw, and those of the host, such as 401, 404, 405, 413 and 422. The
/// status and the headers of the `Problem` stay as they are.
///
///     static let errorFormat: ErrorFormat = .json { problem in Failure(message: problem.detail ?? problem.title) }
public struct ErrorFormat: Sendable {
    /// The content type and the bytes of an error.
    package typealias Body = (contentType: String, bytes: [UInt8])

    /// The type of the JSON body, or nil if that is the `Problem` itself.
    package let bodyType: (any (Decodable & Sendable).Type)?
    /// Returns the body of an error, or nil to send the `Problem`. The request is nil if its head could not be read.
    package var body: @Sendable (Problem, HTTPRequest?) -> Body?
    /// Returns the whole response for a browser, or nil to use `body`.
    package var page: (@Sendable (Problem, HTTPRequest) -> Response?)?

    /// Sends the `Problem` as `application/problem+json` (RFC 9457).
    public static let problem: ErrorFormat = ErrorFormat(bodyType: nil) { _, _ in nil }

    /// Sends the result of `body` as `application/json`. If it cannot be encoded, the `Problem` is sent.
    public static func json<Value: Codable & Sendable>(_ body: @escaping @Sendable (Problem) -> Value) -> ErrorFormat {
        ErrorFormat(bodyType: Value.self) { problem, _ in
            (try? ResponseJSON.encode(body(problem))).map { ("application/json", $0) }
        }
    }

    /// Returns the response that carries `problem` in this format.
    package func response(for problem: Problem, to request: HTTPRequest?) -> Response {
        if let page, let request, let response = page(problem, request) { return response }
        return problem.response(with: encoded(problem, for: request))
    }

    func encoded(_ problem: Problem, for request: HTTPRequest?) -> Body { body(problem, request) ?? problem.body }
}
