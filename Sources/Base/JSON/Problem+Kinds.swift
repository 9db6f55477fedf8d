extension Problem {
    /// 400. - Parameter field: the path of the offending member, such as `lines[2].quantity`.
    public static func badRequest(_ detail: String, field: String? = nil) -> Problem {
        Problem(status: 400, detail: detail, extensions: named(field))
    }

    /// 400: the body is not JSON, or not safe to parse.
    public static func malformedJSON(_ detail: String, line: Int, column: Int) -> Problem {
        Problem(
            "malformed-json", status: 400, title: "Malformed JSON", detail: detail,
            extensions: ["line": .integer(Int64(line)), "column": .integer(Int64(column))])
    }

    /// 401. - Parameter challenge: the `WWW-Authenticate` field.
    public static func unauthorized(_ detail: String, challenge: String = "Bearer") -> Problem {
        Problem(status: 401, detail: detail, headers: ["WWW-Authenticate": challenge])
    }

    /// 403.
    public static func forbidden(_ detail: String) -> Problem {
        Problem(status: 403, detail: detail)
    }

    /// 404.
    public static func notFound(_ detail: String) -> Problem {
        Problem(status: 404, detail: detail)
    }

    /// 405. - Parameter allowed: the methods that the resource supports.
    public static func methodNotAllowed(allowed: [String]) -> Problem {
        let list = allowed.joined(separator: ", ")
        return Problem(
            status: 405, detail: "This resource allows \(list).",
            extensions: ["allow": .array(allowed.map(JSONValue.string))], headers: ["Allow": list])
    }

    /// 408: the client was too slow.
    public static func requestTimeout(_ detail: String) -> Problem {
        Problem(status: 408, detail: detail)
    }

    /// 409.
    public static func conflict(_ detail: String) -> Problem {
        Problem(status: 409, detail: detail)
    }

    /// 413. - Parameter limit: in bytes.
    public static func payloadTooLarge(limit: Int) -> Problem {
        Problem(
            status: 413, detail: "The request body exceeds \(limit) bytes.",
            extensions: ["limit_bytes": .integer(Int64(limit))])
    }

    /// 414. - Parameter limit: in bytes.
    public static func uriTooLong(limit: Int) -> Problem {
        Problem(
            status: 414, detail: "The request target exceeds \(limit) bytes.",
            extensions: ["limit_bytes": .integer(Int64(limit))])
    }

    /// 415. - Parameter accepted: the supported media types.
    public static func unsupportedMediaType(_ given: String?, accepted: [String]) -> Problem {
        let list = accepted.joined(separator: ", ")
        return Problem(
            status: 415,
            detail: given.map { "\($0) is not supported; send \(list)." }
                ?? "Content-Type is missing; send \(list).",
            headers: ["Accept": list])
    }

    /// 422: well-formed, but invalid. - Parameter field: the path of the offending member.
    public static func unprocessable(_ detail: String, field: String? = nil) -> Problem {
        Problem(status: 422, detail: detail, extensions: named(field))
    }

    /// 429.
    public static func tooManyRequests(_ detail: String, retryAfter: Duration? = nil) -> Problem {
        Problem(status: 429, detail: detail).retrying(after: retryAfter)
    }

    /// 431. - Parameter limit: in bytes.
    public static func headersTooLarge(limit: Int) -> Problem {
        Problem(
            status: 431, detail: "The request headers exceed \(limit) bytes.",
            extensions: ["limit_bytes": .integer(Int64(limit))])
    }

    /// 500. Reveals no details; the log has them, under the same trace id.
    public static func internalError() -> Problem {
        Problem(status: 500, detail: "Internal error; the log of the service has the details.")
    }

    /// 502: the upstream service could not be reached or did not respond with HTTP.
    public static func badGateway(_ detail: String) -> Problem {
        Problem(status: 502, detail: detail)
    }

    /// 503. - Parameter policy: the policy that rejected the request, such as `concurrency-limit`.
    public static func unavailable(
        _ detail: String, policy: String? = nil, retryAfter: Duration? = nil
    ) -> Problem {
        Problem(status: 503, detail: detail, extensions: policy.map { ["policy": .string($0)] } ?? [:])
            .retrying(after: retryAfter)
    }

    /// 504: the deadline passed first.
    public static func timeout(_ detail: String) -> Problem {
        Problem(status: 504, detail: detail, extensions: ["policy": "deadline"])
    }

    /// Returns the problem with a `Retry-After` of whole seconds, rounded up.
    public func retrying(after delay: Duration?) -> Problem {
        guard let delay else { return self }
        var problem = self
        let (seconds, rest) = delay.components
        let whole = max(1, seconds + (rest > 0 ? 1 : 0))
        problem.headers["Retry-After"] = String(whole)
        problem.extensions["retry_after_seconds"] = .integer(whole)
        return problem
    }

    /// The service that failed: the member `service`. A service that passes on a downstream failure keeps it.
    public var failedService: String? {
        get { extensions["service"]?.stringValue }
        set { extensions["service"] = newValue.map(JSONValue.string) }
    }

    package static let failedServiceHeader: String = "apus-failed-service"

    /// Blames another service for a 5xx, by setting the header `apus-failed-service`. Callers then neither retry the
    /// request nor count the failure against this instance. A problem with a lower status is returned unchanged.
    public func caused(by service: String) -> Problem {
        var problem: Problem = self
        if status >= 500 { problem.headers[Self.failedServiceHeader] = service }
        return problem
    }

    private static func named(_ field: String?) -> [String: JSONValue] {
        field.map { ["field": .string($0)] } ?? [:]
    }
}
