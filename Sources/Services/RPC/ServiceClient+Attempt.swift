import ApusCoordination
import ApusHTTP
import ApusPlacement
import ApusPrimitives
import ApusResilience
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix

enum Attempt {
    final class Failure: Error {
        /// The instance's error response; nil if it did not respond.
        let response: ServiceResponse?
        let problem: Problem
        let reason: String
        /// Whether a retry is safe because the instance has definitely not started the request.
        let isSafe: Bool
        /// Whether the call must not be retried, because another attempt would not help.
        let isFinal: Bool

        init(response: ServiceResponse?, problem: Problem, reason: String, isSafe: Bool, isFinal: Bool = false) {
            self.response = response
            self.problem = problem
            self.reason = reason
            self.isSafe = isSafe
            self.isFinal = isFinal
        }

        /// - Parameter budgetError: the error of the exhausted retry budget, if that prevented another attempt.
        func result(_ budgetError: ResilienceError? = nil) throws -> ServiceResponse {
            if let response { return response }
            guard let budgetError else { throw problem }
            var problem = problem
            problem.detail = "\(problem.detail ?? "") It was not retried: \(budgetError.message)."
            problem.extensions["policy"] = "retry-budget"
            throw problem
        }
    }

    case reply(ClientCall.Reply)
    /// The instance failed or did not respond.
    case failure(Failure)
}

extension ServiceClient {
    @inline(__always)
    func attempt(
        _ call: ClientCall, on lease: ClientEndpoints.Lease, _ exchange: ClientCall.Exchange
    ) async throws -> Attempt {
        do {
            return finish(call, on: lease, with: try await exchange(lease))
        } catch {
            return try finish(call, on: lease, after: error)
        }
    }

    @inline(never)
    private func finish(_ call: ClientCall, on lease: ClientEndpoints.Lease, with reply: ClientCall.Reply) -> Attempt {
        let service = call.service
        let start = lease.endpoint.started
        guard case .response(let response) = reply else {
            finish(lease, .success)
            return .reply(reply)
        }
        let gaveUp = response.status == 504 && Deadline.current != nil
        let isHurried = gaveUp && time.now() - start < settings.blameAfter
        let passesOn = response.header(ServiceResponse.failedServiceHeader).map { $0 != service } ?? false
        let isFault = response.status >= 500 && !passesOn && !response.isInconclusive
        finish(
            lease, isHurried ? .ignored : !isFault ? .success : response.isUnprocessed ? .refused : .failure)
        // Retry only a 503, and not if the response blames a dependency of the service (`passesOn`). A 502 or 504 also
        // means that a dependency failed. All instances share that dependency, so a retry would only add load.
        let mayRetry = response.status == 503 && !passesOn
        guard mayRetry || isFault && !isHurried, let problem = response.problem else { return .reply(reply) }
        return .failure(
            Attempt.Failure(
                response: response, problem: problem, reason: "status \(response.status)",
                isSafe: response.isUnprocessed, isFinal: !mayRetry))
    }

    @inline(never)
    private func finish(_ call: ClientCall, on lease: ClientEndpoints.Lease, after error: any Error) throws -> Attempt {
        // In a call over an RPC protocol (`wire`), the instance's error response arrives as a thrown `Problem`. Convert
        // it to a response, so that the retry and failure rules for HTTP responses apply to it too.
        if let wire = call.wire, let problem = error as? Problem {
            return finish(call, on: lease, with: .response(ServiceResponse(problem, from: lease.instance.id, by: wire)))
        }
        let service = call.service
        let start = lease.endpoint.started
        if error is NIOTooManyBytesError {
            finish(lease, .success)
            throw Problem.badGateway("The response from \(service) exceeds \(settings.maxResponseBytes) bytes.")
        }
        let now = time.now()
        // A missed deadline normally cancels the task. But the HTTP client's own timeout may fire first, while the task
        // is not yet cancelled. `isLate` detects the missed deadline in that case too.
        let isLate = Deadline.current?.hasPassed(at: now) == true
        if Task.isCancelled || isLate {
            finish(lease, isLate && now - start >= settings.blameAfter ? .failure : .ignored)
            throw error
        }
        if let failure = error as? WireFailure {
            finish(lease, failure.outcome)
            if failure.outcome == .success { throw failure.problem }
            return .failure(
                Attempt.Failure(
                    response: nil, problem: failure.problem, reason: failure.reason, isSafe: failure.isSafe))
        }
        if error as? HTTPClientError == .getConnectionFromPoolTimeout {
            // The request timed out in our own connection pool, so the instance is not at fault.
            finish(lease, .ignored)
        } else {
            finish(lease, .unreachable)
        }
        let isSafe = Self.neverSent(error)
        let problem = Problem.badGateway(
            isSafe ? "\(service) could not be reached." : "The connection to \(service) failed.")
        return .failure(
            Attempt.Failure(response: nil, problem: problem, reason: ErrorText.describe(error), isSafe: isSafe))
    }

    private static let defaultTimeout = Duration.seconds(86_400)

    func exchange(_ request: ServiceRequest, with instance: ServiceInstance) async throws -> ServiceResponse {
        let address = ServiceClient.authority(instance.host, instance.port)
        let tls = try PeerTLS(
            to: instance.service, .http, metadata: instance.metadata, mesh: settings.mutualTLS,
            secret: settings.installationSecret)
        let http: HTTPClient = try tls.map(peerClients.client) ?? http
        var message = HTTPClientRequest(url: "http://\(address)\(request.target)")
        message.method = HTTPMethod(rawValue: request.method)
        for (name, value) in request.headers { message.headers.add(name: name, value: value) }
        if let key = request.idempotencyKey { message.headers.replaceOrAdd(name: "idempotency-key", value: key) }
        if let token = CallCredentials.outgoingToken, !message.headers.contains(name: BearerToken.fieldName) {
            message.headers.add(name: BearerToken.fieldName, value: token.field)
        }
        let now = time.now()
        http.passTraceOn(in: &message)
        var left = Self.defaultTimeout
        if let deadline = Deadline.current {
            left = deadline.remaining(at: now)
            message.headers.replaceOrAdd(name: Deadline.headerName, value: deadline.headerValue(at: now))
        }
        let priority = RequestPriority.current
        if priority != .normal {
            message.headers.replaceOrAdd(name: RequestPriority.headerName, value: priority.headerValue)
        }
        if let network = Simulation.world as? any SimulatedNetwork {
            var complete: ServiceRequest = request
            complete.headers = message.headers.map { ($0.name, $0.value) }
            return try await network.send(complete, to: instance.port)
        }
        if let body = request.body { message.body = .bytes(ByteBuffer(bytes: body)) }
        let response = try await http.execute(message, timeout: TimeAmount(left) + .milliseconds(1))
        let body = try await response.body.collect(upTo: settings.maxResponseBytes)
        return ServiceResponse(
            status: Int(response.status.code),
            headers: response.headers.map { ($0.name, Self.withoutBlanks($0.value)) },
            body: Array(body.readableBytesView), instance: instance.id)
    }

    /// Trims a header value's trailing white space, which the HTTP client keeps despite RFC 9112, section 5.1.
    private static func withoutBlanks(_ value: String) -> String {
        guard let last = value.utf8.last, last == 0x20 || last == 0x09 else { return value }
        return value.trimmingCharacters(in: .whitespaces)
    }

    func finish(_ lease: ClientEndpoints.Lease, _ outcome: EndpointTable.Outcome) {
        let changes = endpoints.withLock { $0.finish(lease, outcome, at: time.now()) }
        for ejection in changes.ejected {
            logger.warning(
                "instance ejected",
                metadata: [
                    "service": "\(lease.instance.service)", "instance": "\(ejection.endpoint.id)",
                    "reason": "\(ejection.reason)",
                ])
        }
        guard let change = changes.breaker else { return }
        logger.warning(
            "breaker changed state",
            metadata: [
                "service": "\(lease.instance.service)", "instance": "\(lease.instance.id)", "from": "\(change.from)",
                "to": "\(change.to)",
            ])
    }

    /// Returns whether the error occurred while connecting, before the request was sent.
    package static func neverSent(_ error: any Error) -> Bool {
        switch error {
        case is NIOConnectionError, is PeerTLS.Failure: true
        case ChannelError.connectTimeout: true
        case let error as HTTPClientError: error == .connectTimeout || error == .getConnectionFromPoolTimeout
        case let error as IOError: [ECONNREFUSED, EHOSTUNREACH, ENETUNREACH].contains(error.errnoCode)
        default: false
        }
    }

    static func authority(_ host: String, _ port: Int) -> String {
        HostPort(host: host, port: port).description
    }
}

extension ServiceResponse {
    fileprivate init(_ problem: Problem, from instance: String, by wire: RPCWire) {
        // Two kinds of 5xx must not count against the instance's health: a 501, which only means that it lacks the
        // method, and any net/rpc error, whose status is just this client's guess.
        self.init(
            status: problem.status,
            headers: [("content-type", Problem.contentType)] + problem.headers.map { ($0.key, $0.value) },
            body: problem.encoded(), instance: instance, isInconclusive: wire == .netRPC || problem.status == 501)
    }
}
