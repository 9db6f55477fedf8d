import ApusEtcdAPI
import ApusGRPC
import ApusObservability
import ApusPrimitives
import NIOCore
import NIOHTTP1

/// A member's HTTP/1.1 endpoints: the JSON gateway, health checks, metrics and version.
final class HTTPFrontend: Sendable {
    struct Limits: Sendable {
        var bodyBytes: Int
        /// The time limit for receiving a request's body. It also limits the wait for a new connection's first headers.
        var request = TimeAmount.seconds(30)
        var idle = TimeAmount.seconds(120)
    }

    let member: LocalMember
    let watches: WatchHub
    let limits: Limits
    private let gateway: JSONGateway?
    let counts = Locked(HealthCounts())
    let origins: [String]
    let hosts: [String]
    private let crossSite: CrossSiteGuard

    /// `services` is nil for a port without the JSON gateway.
    init(_ member: LocalMember, watches: WatchHub, memory: GRPCMemoryBudget, services: [GRPCService]?) {
        self.member = member
        self.watches = watches
        let messageBytes = member.settings.maxRequestBytes + 512 << 10
        gateway = services.map {
            JSONGateway(services: GRPCLocalServices($0), messageBytes: messageBytes, memory: memory)
        }
        // A JSON body may be twice the size of a gRPC message: base64 adds a third, and field names add more.
        limits = Limits(bodyBytes: messageBytes * 2)
        origins = member.settings.corsOrigins
        hosts = member.settings.allowedHosts
        let advertised = member.settings.advertiseClientURLs.compactMap { try? ServiceURL($0).authority }
        crossSite = CrossSiteGuard(hosts: hosts + advertised, origins: origins)
    }

    /// Serves HTTP/1.1 on `channel`. Call it on the channel's event loop.
    func configure(_ channel: any Channel) throws {
        try HTTPConnection(limits: limits) { try await self.respond($0, $1) }.join(channel)
    }

    func respond(_ request: HTTPRequest, _ replier: HTTPReplier) async throws {
        var replier = replier
        if !request.isSecure, !allows(host: request.host) {
            return try await replier.send(
                .text(.misdirectedRequest, "etcd received your request, but the Host header was unrecognized.\n"))
        }
        let rejection = crossSite.rejection(
            authority: request.head.headers.first(name: "host") ?? "",
            isRead: request.method == .GET || request.method == .HEAD,
            checksHost: !request.isSecure && request.local?.isLoopback == true,
            header: request.head.headers.first(name:))
        if let rejection { return try await replier.send(.text(.forbidden, rejection.detail + "\n")) }
        if let origin = allowedOrigin(request) {
            replier.headers.add(name: "Access-Control-Allow-Headers", value: "accept, content-type, authorization")
            replier.headers.add(name: "Access-Control-Allow-Methods", value: "POST, GET, OPTIONS, PUT, DELETE")
            replier.headers.add(name: "Access-Control-Allow-Origin", value: origin)
        }
        if request.method == .OPTIONS {
            return try await replier.send(.init(.ok, type: "text/plain; charset=utf-8", ByteBuffer()))
        }
        let path = request.path.hasPrefix("/v3beta/") ? "/v3/" + request.path.dropFirst(8) : request.path
        if let gateway, path.hasPrefix("/v3/") { return try await gateway.respond(request, path, replier) }
        replier.headers.add(name: ApusVersion.headerName, value: ApusVersion.text)
        try await replier.send(await page(request, path))
    }

    private func page(_ request: HTTPRequest, _ path: String) async -> HTTPResponse {
        let page: (() async -> HTTPResponse)? =
            switch path {
            case "/version": { self.version }
            case "/health": { await self.health(request) }
            case "/metrics": { await self.metrics() }
            default: ReadinessCheck.named(by: path).map { checks in { await self.readiness(checks, request) } }
            }
        guard let page else { return .notFound }
        return request.method == .GET ? await page() : .onlyGet
    }

    private var version: HTTPResponse {
        .init(
            .ok, type: "application/json",
            ByteBuffer(string: "{\"etcdserver\":\"\(EtcdVersion.server)\",\"etcdcluster\":\"\(EtcdVersion.cluster)\"}"))
    }

    /// Checks the Host header against the allowlist, to prevent DNS rebinding (CVE-2018-5702).
    private func allows(host: String) -> Bool { hosts.isEmpty || hosts.contains("*") || hosts.contains(host) }

    private func allowedOrigin(_ request: HTTPRequest) -> String? {
        if origins.isEmpty || origins.contains("*") { return "*" }
        guard let origin = request.head.headers.first(name: "origin"), origins.contains(origin) else { return nil }
        return origin
    }
}
