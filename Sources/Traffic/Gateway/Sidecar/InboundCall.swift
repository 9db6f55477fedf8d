package import ApusAuthorization
import ApusHTTP
package import ApusJSON
package import ApusPrimitives

/// A request, or a plain TCP connection, that has reached a sidecar.
package struct InboundCall: Sendable {
    /// The caller's verified SPIFFE ID; nil for plaintext.
    package let identity: String?
    package let sourceAddress: String
    package let destinationAddress: String
    /// True for an HTTP request, and false for a TCP connection, which has no method, host, path or headers.
    package let isHTTP: Bool
    /// The place where an asynchronous authorization check stores its full result. The gateway reads it afterwards, to
    /// send a custom denial response or to change the response headers.
    package let verdict: Locked<MeshVerdict?>
    private let head: RequestHead

    init(_ request: Request, verdict: Locked<MeshVerdict?>) {
        self.verdict = verdict
        let peer = request.peer
        (identity, sourceAddress, destinationAddress) = (peer.mutual?.identity, peer.address, peer.localAddress)
        (isHTTP, head) = (peer.role != .inboundTCP, request.head)
    }

    package var method: String { head.text(head.methodSpan) }
    package var host: String { (head.authority ?? head.host).map(head.text) ?? "" }
    /// The path and query, not percent-decoded.
    package var target: String { (head.path.count == 0 ? "/" : "") + head.text(head.target) }

    package func values(of header: String) -> [String] { head.values(of: header) }
    package var headerNames: [String] { head.fields.map { head.text($0.name).lowercased() } }
}

package enum InboundVerdict: Sendable {
    /// Allows the call. Headers are removed before others are added. A non-nil `target` replaces the path and query.
    case allow(target: String?, removing: [String], adding: [(name: String, value: String)])
    case deny(Problem)
    case later(@Sendable () async -> InboundVerdict)
}

final class InboundFilter: RequestFilter {
    private let admit: @Sendable (InboundCall) -> InboundVerdict
    /// An empty box for `InboundCall.verdict`, which calls share to save an allocation. Only an asynchronous
    /// authorization check (`.later`) writes to the box. Such a call keeps the box, and `spare` gets a new one.
    private var spare: Locked<MeshVerdict?> = Locked(nil)

    init(admit: @escaping @Sendable (InboundCall) -> InboundVerdict) { self.admit = admit }

    func inspect(_ request: Request) -> Verdict {
        let verdict = admit(InboundCall(request, verdict: spare))
        guard case .later(let decide) = verdict else { return follow(verdict, for: request) }
        let kept = exchange(&spare, with: Locked(nil))
        return request.decide(decide) { verdict in
            let decided = kept.withLock { $0 }
            if case .deny(let denial) = decided, let response = denial.response {
                return .reply(LocalReply(response, to: request))
            }
            if case .allow(let admission) = decided { request.editResponse(admission.responseChanges) }
            return self.follow(verdict, for: request)
        }
    }

    private func follow(_ verdict: InboundVerdict, for request: Request) -> Verdict {
        switch verdict {
        case .allow(let target, let removed, let added):
            if target != nil || !removed.isEmpty || !added.isEmpty {
                request.edit(HeadEdits(remove: removed, add: added, target: target))
            }
            return .pass
        case .deny(let problem):
            var response = LocalReply(problem)
            // A gRPC client gets no response body, only a `grpc-message` made from `reason`. So add the detail there.
            if request.isGRPC, let detail = problem.detail {
                response.reason += ": " + detail.filter { $0.isASCII && $0 >= " " && $0 <= "~" && $0 != "%" }
            }
            return .reply(response)
        case .later(let decide): return request.decide(decide) { self.follow($0, for: request) }
        }
    }
}
