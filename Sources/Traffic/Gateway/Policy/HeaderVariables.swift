import ApusCoordination
import ApusHTTP
import ApusObservability
import ApusPrimitives
import ApusTraffic
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Expands variables such as `$remote_addr` in the header rules of one request. Values are not percent-decoded, so a
/// client cannot inject a line break through them.
struct HeaderVariables {
    private static let hostName: String = ProcessInfo.processInfo.hostName

    private let request: Request
    private let response: Response?
    private let start: Date

    init(_ request: Request, response: Response? = nil) {
        self.request = request
        self.response = response
        start = Date().addingTimeInterval(-Double((NIODeadline.now() - request.started).nanoseconds) / 1e9)
    }

    /// Returns the edits with all variables expanded. A header whose value expands to nothing is removed, not set.
    func resolve(_ edits: HeadEdits, from changes: HeaderChanges) -> HeadEdits {
        func rendered(_ headers: [HeaderChanges.Header]) -> [(name: String, value: String)] {
            headers.compactMap { header -> (name: String, value: String)? in
                guard let text = header.template?.render(value(of:)) else { return (header.name, header.value) }
                return text.isEmpty ? nil : (header.name, text)
            }
        }
        var edits = edits
        edits.remove += changes.set.map(\.name)
        edits.set = rendered(changes.set)
        edits.add = rendered(changes.add)
        return edits
    }

    private func value(of variable: HeaderTemplate.Variable) -> String? {
        let sent = request.received ?? request.head
        let seconds = start.timeIntervalSince1970
        switch variable {
        case .address(let party): return socket(of: party)?.host
        case .port(let party): return socket(of: party).flatMap { $0.port == 0 ? nil : String($0.port) }
        case .addressAndPort(let party): return socket(of: party)?.description
        case .scheme: return request.isSecure ? "https" : "http"
        case .method: return request.method
        case .version: return request.isHTTP2 ? "HTTP/2" : sent.isHTTP10 ? "HTTP/1.0" : "HTTP/1.1"
        case .host: return HostPort.split(request.clientAuthority[...]).host.lowercased()
        case .authority: return request.clientAuthority
        case .target: return (sent.path.count == 0 ? "/" : "") + sent.text(sent.target)
        case .path: return sent.withView { $0.path.text }
        case .query: return sent.withView { $0.query.text }
        case .requestID: return requestID
        case .traceID:
            let own = request.exchange?.newTrace?.context
            let trace = own ?? request.header(TraceContext.parentHeader).flatMap { TraceContext(traceparent: $0) }
            return trace?.traceID.description
        case .route: return request.forwarding?.label
        case .service: return request.forwarding?.pool?.plan.name
        case .hostName: return Self.hostName
        case .status: return response.map { String($0.status) }
        case .requestHeader(let name): return requestHeader(name)
        case .responseHeader(let name): return response?.header(name)
        case .cookie(let name): return sent.withView { $0.cookie(name) }.map { String(decoding: $0, as: UTF8.self) }
        case .queryParameter(let name): return sent.withView { $0.queryParameter(name)?.text }
        case .startTime: return Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(start)
        case .startSeconds: return String(Int(seconds))
        case .startFraction(let digits):
            let nanoseconds = Int((seconds - seconds.rounded(.down)) * 1e9)
            return String(String(1_000_000_000 + nanoseconds).dropFirst().prefix(digits))
        }
    }

    /// The request's ID, which is the same in the request, its response and its line in the access log.
    private var requestID: String {
        let id = request.id ?? NewTrace(using: &request.worker.random).context.traceID.description
        request.id = id
        return id
    }

    /// Returns a request header as the service will receive it. Untrusted `X-Forwarded-*` values are not used.
    private func requestHeader(_ name: String) -> String? {
        let kept = request.trustsForwarded ? request.header(name) : nil
        switch FieldKind(name) {
        case .forwardedProto: return kept ?? value(of: .scheme)
        case .forwardedHost: return kept ?? request.clientAuthority
        case .forwarded: return name == "x-forwarded-for" ? request.forwardedFor : kept
        default: return request.header(name)
        }
    }

    /// Returns the address and port of `party`. The port is 0 if it is unknown.
    private func socket(of party: HeaderTemplate.Party) -> HostPort? {
        let peer = request.peer
        switch party {
        case .client:
            let port = peer.proxied.map { Int($0.sourcePort) } ?? peer.remoteSocket?.port
            return HostPort(host: request.clientAddress, port: request.clientAddress == peer.address ? port ?? 0 : 0)
        case .peer:
            return peer.remoteSocket?.sourceAddress.map { HostPort(host: $0, port: peer.remoteSocket?.port ?? 0) }
        case .gateway: return peer.localSocket?.sourceAddress.map { HostPort(host: $0, port: request.serverPort) }
        case .instance:
            return request.exchange?.endpoint.map { HostPort(host: $0.instance.host, port: $0.instance.port) }
        }
    }
}

final class TemplatedResponseEditor: ExchangeObserver {
    private let edits: HeadEdits
    private let request: Request

    init(_ edits: HeadEdits, for request: Request) {
        self.edits = edits
        self.request = request
    }

    func responseBegan(_ response: inout Response) {
        let resolved = edits.resolved(for: request, response: response)
        response.edit(resolved)
    }
}

extension HeadEdits {
    func resolved(for request: Request, response: Response? = nil) -> HeadEdits {
        templated.map { HeaderVariables(request, response: response).resolve(self, from: $0) } ?? self
    }
}
