import ApusHTTP
import ApusJSON
import ApusPrimitives
package import ApusTraffic
import NIOCore

/// Where a sidecar sends its service's outgoing traffic for one requested host name.
package struct OutboundDestination: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        /// A destination in the registry: `http` if it speaks HTTP, and `tcp` for plain TCP.
        case http, tcp
        /// A host outside the mesh. Its traffic is passed on unchanged.
        case foreign
    }

    let kind: Kind
    let cluster: UpstreamCluster
    /// The destination's name in metrics and spans.
    let peer: String

    package init(_ kind: Kind, _ cluster: UpstreamCluster, peer: String) {
        (self.kind, self.cluster, self.peer) = (kind, cluster, peer)
    }
}

/// Resolves and caches the destinations of a sidecar's outgoing requests to hosts that have no configured route.
final class OutboundRoutes {
    /// The maximum number of cached hosts. Adding one more clears the whole cache.
    static let maxHosts = 1024
    private static let maxAge = TimeAmount.seconds(1)

    private struct Entry {
        let destination: OutboundDestination
        let forwarding: Forwarding
        let due: NIODeadline
    }

    private let resolve: @Sendable (String, Int) -> OutboundDestination?
    private var entries: [String: Entry] = [:]

    init?(_ half: SidecarHalf?) {
        guard case .outbound(let resolve) = half?.direction else { return nil }
        self.resolve = resolve
    }

    func kind(of authority: String, on worker: Worker) -> OutboundDestination.Kind? {
        entry(for: authority, on: worker, at: .now())?.destination.kind
    }

    func route(_ request: Request) -> Router.Decision {
        let (peer, worker) = (request.peer, request.worker)
        guard !request.head.isForHTTPS else { return .reply(Self.wantsConnect, cors: nil) }
        var found = (peer.destination ?? request.authority).flatMap { entry(for: $0, on: worker, at: request.started) }
        if let original = peer.originalDestination, found?.destination.kind ?? .foreign == .foreign {
            found = entry(for: original, on: worker, at: request.started)
        }
        guard let found else { return .reply(Self.unknownHost, cors: nil) }
        return .forward(found.forwarding)
    }

    private func entry(for authority: String, on worker: Worker, at now: NIODeadline) -> Entry? {
        let old = entries[authority]
        if let old, now < old.due { return old }
        guard let (host, port) = Self.split(authority), let destination = resolve(host, port) else { return nil }
        var forwarding = old?.destination == destination ? old?.forwarding : nil
        if forwarding == nil {
            forwarding = Forwarding(label: destination.peer, to: destination.cluster, worker: worker)
            forwarding?.peer = destination.peer
            forwarding?.allowsConnect = true
        }
        if old == nil, entries.count >= Self.maxHosts { entries.removeAll() }
        entries[authority] = forwarding.map { Entry(destination: destination, forwarding: $0, due: now + Self.maxAge) }
        return entries[authority]
    }

    private static func split(_ authority: String) -> (host: String, port: Int)? {
        let parts = HostPort.split(authority[...])
        let digits = parts.port ?? ""
        var host = HostPort.unbracketed(parts.host)
        if host.hasSuffix(".") { host = host.dropLast() }
        guard !host.isEmpty, let port = digits.isEmpty ? 80 : UInt16(digits), port > 0 else { return nil }
        return (host.lowercased(), Int(port))
    }

    private static let wantsConnect = LocalReply(
        .badRequest("The sidecar would send this in plaintext: ask for an https URL by CONNECT."))
    private static let unknownHost = LocalReply(
        .badRequest("Name a service in the URL or in Host, as in http://payment/; this host is not a service."))
}

extension RequestHead {
    fileprivate var isForHTTPS: Bool {
        method != .connect && authority.map { Int($0.start - wholeTarget.start) } == "https://".utf8.count
    }
}
