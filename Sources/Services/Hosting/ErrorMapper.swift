import ApusPrimitives
package import ApusRPC
package import ApusResilience
import HTTPTypes
import Hummingbird
package import Logging
import NIOCore

/// Turns the error of a request or a call into the `Problem` that its client gets, on every protocol of a host.
package struct ErrorMapper: Sendable {
    /// The body of Hummingbird's `HTTPError`.
    private struct HummingbirdBody: Decodable {
        let error: [String: String]
    }

    let format: ErrorFormat
    private let policy: ResiliencePolicy?
    private let translate: HostSettings.ErrorTranslation?

    /// - Parameter policy: the host's own, whose rejections say that the handler has not run.
    package init(
        format: ErrorFormat = .problem, policy: ResiliencePolicy? = nil, translate: HostSettings.ErrorTranslation?
    ) {
        self.format = format
        self.policy = policy
        self.translate = translate
    }

    /// Returns the problem for an error. An unexpected one is logged, and becomes a 500 without details.
    ///
    /// - Parameter place: names the route or the method in the log.
    package func problem(of error: any Error, logger: Logger, at place: @autoclosure () -> Logger.Metadata) -> Problem {
        if let policy, let rejection = error as? ResilienceError,
            let problem = Problem(rejection: rejection, of: policy)
        {
            return problem
        }
        let error: any Error = translate?(error, logger) ?? error
        if let problem = Problem(thrown: error), problem.status != 500 || error is Problem || error is HTTPError {
            return problem
        }
        if error is CancellationError {
            return .unavailable("The service is stopping.", policy: "shutdown", retryAfter: .seconds(1))
        }
        var metadata: Logger.Metadata = place()
        metadata["error"] = "\(ErrorText.describe(error))"
        logger.error("a handler failed", metadata: metadata)
        return .internalError()
    }

    func problem(of error: any Error, thrownBy method: RPCSignature, logger: Logger) -> Problem {
        problem(of: error, logger: logger, at: ["method": "\(method.name)"])
    }

    /// Returns the problem for the error of an HTTP request.
    func problem(of error: any Error, in served: ServedRequest) async -> Problem {
        let error: any Error = (error as? Thrown)?.error ?? error
        if served.control.isGone || error is ClientDisconnected {
            return Problem(status: 499, title: "Client Closed Request")
        }
        var problem: Problem = problem(
            of: error, logger: served.source.logger,
            at: ["method": "\(served.request.method)", "route": "\(served.route.pattern ?? "-")"])
        // Only its response shows the error that Hummingbird's CORS middleware has wrapped.
        if let wrapper = error as? any HTTPResponseError, !Problem.knows(wrapper),
            let response = try? wrapper.response(from: served.request, context: ServiceContext(served))
        {
            await complete(&problem, from: response)
        }
        guard problem.status == 404, problem.detail == nil, served.route.pattern == nil else { return problem }
        let allowed: [String] = served.match.allowedMethods
        var unmatched: Problem =
            allowed.isEmpty ? .notFound("There is no resource at this path.") : .methodNotAllowed(allowed: allowed)
        unmatched.headers.merge(problem.headers) { own, _ in own }
        return unmatched
    }

    /// Returns the problem of an error response that still lacks this port's format, and then consumes its body.
    ///
    /// That is a response without a body, or a problem that a handler has returned or has forwarded from another port.
    func unformattedProblem(in response: Response) async -> Problem? {
        let isProblem: Bool = response.headers[.contentType] == Problem.contentType
        let hasOwnFormat: Bool = format.bodyType != nil || format.page != nil
        guard response.body.contentLength == 0 || isProblem && hasOwnFormat else { return nil }
        var problem = Problem(status: response.status.code)
        await complete(&problem, from: response)
        problem.status = response.status.code
        return problem
    }

    /// Takes the details and the headers from a response.
    private func complete(_ problem: inout Problem, from response: Response) async {
        if case .whole(_, let body?, _) = await DirectReply(response) {
            let bytes: ByteBufferView = body.readableBytesView
            if response.headers[.contentType] == Problem.contentType {
                problem = (try? JSONCoding.decode(Problem.self, from: bytes)) ?? problem
            } else if let message = try? JSONCoding.decode(HummingbirdBody.self, from: bytes).error["message"] {
                problem.detail = message
            }
        }
        problem.headers.merge(Problem(emptyResponse: response).headers) { _, added in added }
    }
}
