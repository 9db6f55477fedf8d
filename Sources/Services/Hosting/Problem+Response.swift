import ApusCoordination
public import ApusRPC
public import ApusResilience
public import HTTPTypes
public import Hummingbird
import NIOCore

extension Problem {
    /// The HTTP response that carries this problem.
    public var response: Response { response(with: body) }

    var body: ErrorFormat.Body {
        // Try the faster encoder first, as an overloaded host sends many error responses. Both give the same bytes.
        (Self.contentType, (try? JSONCoding.encodeQuickly(self)) ?? encoded())
    }

    func response(with body: ErrorFormat.Body) -> Response {
        var fields: HTTPFields = [.contentType: body.contentType]
        for (name, value) in headers {
            if let name = HTTPField.Name(name) { fields[name] = value }
        }
        return Response(
            status: HTTPResponse.Status(code: status), headers: fields,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body.bytes)))
    }

    /// Creates the problem that has the status and the headers of a response.
    init(emptyResponse response: Response) {
        self.init(status: response.status.code)
        for field in response.headers where field.name != .contentLength && field.name != .contentType {
            headers[field.name.canonicalName] = field.value
        }
    }

    /// Returns whether `init(thrown:)` takes more from this error than its status.
    static func knows(_ error: any HTTPResponseError) -> Bool {
        error is Problem || error is ResilienceError || error is NIOTooManyBytesError
            || error is HTTPError
    }

    /// Converts a handler's error to the problem for the caller; nil for an internal error, which is only logged.
    package init?(thrown error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let error as ResilienceError: self.init(error)
        case let error as DecodingError: self.init(error)
        case is NIOTooManyBytesError: self = Problem(status: 413, detail: "The request body is too long.")
        case let error as HTTPError:
            self.init(status: error.status.code, detail: error.body)
            for field in error.headers { headers[field.name.canonicalName] = field.value }
        case let error as any HTTPResponseError: self.init(status: error.status.code)
        case let error as CoordinationError where error.code == .unavailable || error.code == .timeout:
            self = .unavailable(
                "The coordination store is unavailable.", policy: "coordination", retryAfter: .seconds(1))
        default: return nil
        }
    }

    /// Creates the problem for a request that `policy` rejected before its handler started. Such a request can be
    /// retried on another instance even if it is not idempotent. Returns nil if `error` is not such a rejection.
    public init?(rejection error: ResilienceError, of policy: ResiliencePolicy) {
        guard error.cause == nil, error.policy.hasPrefix(policy.name + " ") else { return nil }
        switch error.code {
        case .rateLimited:
            self = .tooManyRequests("\(error.message).", retryAfter: error.retryAfter ?? .seconds(1))
            extensions["policy"] = "rate-limit"
        case .overloaded:
            self = .unavailable(
                "\(error.message).", policy: "concurrency-limit", retryAfter: error.retryAfter ?? .seconds(1))
        case .bulkheadFull:
            self = .unavailable("\(error.message).", policy: "bulkhead", retryAfter: error.retryAfter ?? .seconds(1))
        default: return nil
        }
        headers[ServiceResponse.unprocessedHeader] = "1"
    }

    fileprivate init(_ error: ResilienceError) {
        if error.code == .deadlineExceeded {
            self = .timeout("The deadline passed before there was a response.")
        } else {
            self = .unavailable(
                "A call to another service failed (\(error.code.rawValue)).", policy: error.policy,
                retryAfter: error.retryAfter ?? .seconds(1))
        }
    }
}

// With these conformances, Hummingbird's middleware sees the status of these errors, and can add headers to them.

extension Problem: HTTPResponseError {
    /// The same as `status`, whose name the protocol needs for another type.
    @_disfavoredOverload
    @_implements(HTTPResponseError,status)
    public var responseStatus: HTTPResponse.Status { HTTPResponse.Status(code: status) }

    /// Returns `response`.
    public func response(from request: Request, context: some RequestContext) -> Response { response }
}

extension ResilienceError: HTTPResponseError {
    /// The status with which a handler that throws this error responds: 504 after a deadline, and otherwise 503.
    public var status: HTTPResponse.Status { Problem(self).responseStatus }

    /// Returns the response of a handler that throws this error.
    public func response(from request: Request, context: some RequestContext) -> Response { Problem(self).response }
}
