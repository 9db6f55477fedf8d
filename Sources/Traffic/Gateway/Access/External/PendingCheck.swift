import ApusAuthorization
import ApusHTTP
import ApusJSON
import ApusText
import Logging
import NIOCore
import NIOHTTP1

/// Collects the response of an authorization service, and then resumes the client's request.
final class PendingCheck: ExchangeObserver {
    /// The bytes before a gRPC message: a compression flag and the length.
    private static let grpcPrefixBytes: Int = 5

    private let check: ExternalCheck
    private let subject: ExternalCheck.Subject
    private let request: Request
    private let sent: Request
    private var response: Response?
    /// The body of the authorization service's response; nil if it is too long or incomplete.
    private var body: [UInt8]? = []
    private var timer: Scheduled<Void>?

    init(_ check: ExternalCheck, about subject: ExternalCheck.Subject, of request: Request, sentAs sent: Request) {
        self.check = check
        self.subject = subject
        self.request = request
        self.sent = sent
    }

    func responseBegan(_ response: inout Response) {
        self.response = response
        guard !response.isOwn, response.head.body != .none else { return }
        // The request to the authorization service (`sent`) has a timeout only for the response head. Cancel that
        // request if the body is still incomplete when `check.timeout` expires.
        timer = sent.loop.assumeIsolated().scheduleTask(deadline: sent.started + TimeAmount(check.timeout)) { [sent] in
            _ = (sent.downstream as? DetachedRequest)?.end()
        }
    }

    func responseContinued(_ chunk: inout ByteBuffer) {
        if (body?.count ?? 0) + chunk.readableBytes > ExternalCheck.maxResponseBytes { body = nil }
        body?.append(contentsOf: chunk.readableBytesView)
    }

    func finished(status: Int, isComplete: Bool) {
        timer.take()?.cancel()
        guard request.downstream != nil else { return }
        if !isComplete { body = nil }
        // A check can fail immediately, while the filter that started it is still running. The client's request is
        // paused only after that filter returns, so defer the `resume` to a later event loop task.
        request.loop.assumeIsolated().execute { self.request.resume(self.verdict()) }
    }

    private func decision() -> ExternalDecision? {
        guard let response, !response.isOwn else { return nil }
        guard check.style == .envoyGRPC else {
            let headers = response.fields.map { ExternalCheck.Header(name: $0.name, value: $0.value) }
            return check.decision(status: response.status, headers: headers, body: body ?? [])
        }
        guard response.status == 200, let body, body.count >= Self.grpcPrefixBytes, body[0] == 0,
            body[1..<Self.grpcPrefixBytes].reduce(0, { $0 << 8 | Int($1) }) == body.count - Self.grpcPrefixBytes
        else { return nil }
        return check.decision(checkResponse: Array(body.dropFirst(Self.grpcPrefixBytes)), about: subject)
    }

    private func verdict() -> Verdict {
        switch decision() {
        case .allow(let grant):
            if !grant.removed.isEmpty {
                request.edit(HeadEdits(remove: grant.removed, add: grant.added.map { ($0.name, $0.value) }))
            }
            request.editResponse(grant.clientChanges)
            return .pass
        case .error(let reply): return failed(with: LocalReply(reply, to: request))
        case .deny(var denial):
            if denial.status == 401, let url = check.signInURL, !request.isGRPC {
                let location = url + (url.hasSuffix("=") ? URLCoding.escape(subject.url) : "")
                denial.status = 302
                denial.headers =
                    denial.headers.filter { $0.name == "set-cookie" } + [.init(name: "location", value: location)]
                denial.body = []
            }
            return .reply(LocalReply(denial, to: request))
        case nil:
            let problem = Problem(status: check.statusOnError, detail: "The authorization service is unavailable.")
            return failed(with: LocalReply(problem))
        }
    }

    private func failed(with reply: LocalReply) -> Verdict {
        request.worker.logFailure([
            "detail": "external authorization failed, and the request is \(check.failsOpen ? "allowed" : "denied")",
            "status": "\(sent.status)", "route": "\(request.forwarding?.label ?? "none")",
            "upstream": "\(sent.forwarding?.peer ?? "none")",
        ])
        // `failsOpen` lets requests pass when the authorization service fails. It does not apply if the gateway itself
        // (`isOwn`) rejected the call to that service with a 4xx. A client can provoke such a 4xx with a bad request,
        // and could otherwise bypass authorization that way.
        let isRejected = response.map { $0.isOwn && (400..<500).contains($0.status) } == true
        return check.failsOpen && !isRejected ? .pass : .reply(reply)
    }
}

private final class ClientHeaderEditor: ExchangeObserver {
    private let changes: [ExternalHeaderChange]

    init(_ changes: [ExternalHeaderChange]) { self.changes = changes }

    func responseBegan(_ response: inout Response) {
        let (removed, added) = changes.resolved { response.header($0) != nil }
        response.edit(HeadEdits(remove: removed, add: added.map { ($0.name, $0.value) }))
    }
}

extension LocalReply {
    /// Creates the reply for an authorization service's denial. If the denial is a redirect or another status below
    /// 400, a gRPC client gets 401 instead.
    init(_ denial: ExternalResponse, to request: Request) {
        let status = request.isGRPC && denial.status < 400 ? 401 : denial.status
        self.init(
            status: status, reason: HTTPResponseStatus(statusCode: status).reasonPhrase,
            headers: denial.headers.map { ($0.name, $0.value) }, body: denial.body)
    }
}

extension Request {
    /// Applies header changes to the response that this client gets. A cached copy of the response is not changed.
    func editResponse(_ changes: [ExternalHeaderChange]) {
        if !changes.isEmpty { observe(ClientHeaderEditor(changes)) }
    }

    /// Buffers the body until it ends or exceeds `limit`, and then runs `filter` on the request again.
    func awaitBody(upTo limit: Int, then filter: any RequestFilter) -> Verdict {
        awaitedBodyBytes = limit
        extraFilters.insert(filter, at: 0)
        if head.expectsContinue, bodyBytes == 0 { downstream?.sendContinue() }
        return .later
    }

    func resumeIfBodyArrived() {
        guard awaitedBodyBytes > 0, isComplete || bodyBytes > awaitedBodyBytes else { return }
        awaitedBodyBytes = 0
        resume(.pass)
    }
}
