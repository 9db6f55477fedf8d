import ApusCoordination
public import ApusRPC
public import ApusResilience
import HTTPTypes
public import Hummingbird
import NIOCore

extension Problem {
    /// The HTTP response that carries this problem.
    public var response: Response {
        // Try the faster encoder first, as an overloaded host sends many error responses. Both give the same bytes.
        response(contentType: Self.contentType, body: (try? JSONCoding.encodeQuickly(self)) ?? encoded())
    }

    func response(contentType: String, body: [UInt8]) -> Response {
        var fields: HTTPFields = [.contentType: contentType]
        for (name, value) in headers {
            if let name = HTTPField.Name(name) { fields[name] = value }
        }
        return Response(
            status: HTTPResponse.Status(code: status), headers: fields,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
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

    private init(_ error: ResilienceError) {
        if error.code == .deadlineExceeded {
            self = .timeout("The deadline passed before there was a response.")
        } else {
            self = .unavailable(
                "A call to another service failed (\(error.code.rawValue)).", policy: error.policy,
                retryAfter: error.retryAfter ?? .seconds(1))
        }
    }
}
