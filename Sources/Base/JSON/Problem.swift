import ApusObservability
import ApusPrimitives
package import ApusResilience
import Foundation

/// An RFC 9457 problem: the error format of every service and of the gateway.
///
/// Thrown in a handler, it becomes the response. A `ServiceClient` throws the problem that the other service returned.
public struct Problem: Error, Hashable, Sendable {
    /// A URI for this kind of problem: `about:blank` when the status says it all, or `urn:apus:problem:<slug>`.
    public var type: String
    /// A short summary of the kind of problem; the same for every occurrence.
    public var title: String
    /// The HTTP status, 400 to 599.
    public var status: Int
    /// An explanation of this occurrence, for the person who has to fix the request.
    public var detail: String?
    /// Identifies this occurrence. The host fills in `urn:trace:<trace id>`, by which the logs can be searched.
    public var instance: String?
    /// Further members, such as `field` or `limit`.
    public var extensions: [String: JSONValue]
    /// Response headers, such as `Allow`, `Retry-After` or `WWW-Authenticate`; not part of the JSON.
    public var headers: [String: String]
    /// Whether the call never reached the service's handler, because its host rejected it or the client did not send
    /// it. Such a problem says nothing about the service's health. A `ServiceClient` sets it; it is not forwarded.
    public package(set) var isBeforeWork = false
    /// Set by a client that could not send its call. It is not passed on to other services.
    package var wasNotSent: Bool = false
    /// Overrides the class that follows from the status. It is not passed on to other services.
    package var localFailureClass: FailureClass?

    public init(
        status: Int, type: String = "about:blank", title: String? = nil, detail: String? = nil,
        instance: String? = nil, extensions: [String: JSONValue] = [:], headers: [String: String] = [:]
    ) {
        self.type = type
        self.title = title ?? Self.phrase(of: status)
        self.status = status
        self.detail = detail
        self.instance = instance
        self.extensions = extensions
        self.headers = headers
    }

    /// Creates a problem of the type `urn:apus:problem:<slug>`.
    public init(
        _ slug: String, status: Int, title: String? = nil, detail: String? = nil,
        extensions: [String: JSONValue] = [:], headers: [String: String] = [:]
    ) {
        self.init(
            status: status, type: "urn:apus:problem:\(slug)", title: title, detail: detail, extensions: extensions,
            headers: headers)
    }

    /// The content type of an encoded problem.
    public static let contentType = "application/problem+json"

    /// The slug of a `urn:apus:problem:` type; nil for any other type.
    public var slug: String? {
        let prefix = "urn:apus:problem:"
        return type.hasPrefix(prefix) ? String(type.dropFirst(prefix.count)) : nil
    }

    /// The JSON, members sorted by name.
    public func encoded() -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "Infinity", negativeInfinity: "-Infinity", nan: "NaN")
        guard let data = try? encoder.encode(self) else { return Array("{\"status\":\(status)}".utf8) }
        return Array(data)
    }

    /// The delay before a retry, from a `Retry-After` header with seconds or a date; at most a day.
    public var retryAfter: Duration? {
        guard let value = headers.first(where: { $0.key.lowercased() == "retry-after" })?.value,
            case .retryAfter(let wait)? = RetryDecision(
                retryAfterHeader: value, unixSeconds: HTTPDate.now.unixSeconds)
        else { return nil }
        return min(wait, .seconds(86_400))
    }

    package static let unprocessedHeader: String = "apus-unprocessed"

    /// The problem as a client throws it: without the header, or a handler that rethrows it would seem not to have run.
    package var received: Problem {
        var problem = self
        if problem.headers.removeValue(forKey: Self.unprocessedHeader) != nil { problem.isBeforeWork = true }
        return problem
    }

    package static func phrase(of status: Int) -> String {
        phrases[status] ?? (status < 500 ? "Request Refused" : "Server Error")
    }

    private static let phrases: [Int: String] = [
        400: "Bad Request", 401: "Unauthorized", 402: "Payment Required", 403: "Forbidden", 404: "Not Found",
        405: "Method Not Allowed", 406: "Not Acceptable", 408: "Request Timeout", 409: "Conflict", 410: "Gone",
        411: "Length Required", 412: "Precondition Failed", 413: "Content Too Large", 414: "URI Too Long",
        415: "Unsupported Media Type", 417: "Expectation Failed", 421: "Misdirected Request",
        422: "Unprocessable Content", 428: "Precondition Required", 429: "Too Many Requests",
        431: "Request Header Fields Too Large", 500: "Internal Server Error", 501: "Not Implemented",
        502: "Bad Gateway", 503: "Service Unavailable", 504: "Gateway Timeout", 505: "HTTP Version Not Supported",
    ]
}

extension Problem: CustomStringConvertible {
    public var description: String {
        "\(status) \(title)" + (detail.map { ": \($0)" } ?? "")
    }
}
