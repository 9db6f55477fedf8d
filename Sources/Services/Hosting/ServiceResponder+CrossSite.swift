import ApusHTTP
import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore

extension HostSettings {
    /// The name that the local development gateway puts in the `Via` header. A service skips its `Host` check for
    /// requests with this name, because the gateway has already made that check. The service still checks `Origin`.
    package static let developmentGateway: String = "apus-dev"
}

extension Request {
    /// Whether `Via` names only the development gateway, as in "1.1 apus-dev". The leading HTTP version is skipped.
    var isBehindOwnGateway: Bool {
        headers[.via]?.drop { $0 != " " }.dropFirst().elementsEqual(HostSettings.developmentGateway) == true
    }
}

extension ServiceResponder {
    func crossSiteRejection(of served: ServedRequest) -> CrossSiteGuard.Rejection? {
        let request: Request = served.request
        // A browser has no certificate of the mesh.
        guard served.peer?.identity == nil || request.isBehindOwnGateway else { return nil }
        let head = request.head
        return crossSite.rejection(
            authority: head.authority ?? "", isRead: head.method == .get || head.method == .head,
            checksHost: head.scheme == "http" && served.source.channel.localAddress?.isLoopback == true
                && !request.isBehindOwnGateway
        ) { name in
            name == "via" && request.isBehindOwnGateway
                ? nil : head.headerFields.first { $0.name.canonicalName == name }?.value
        }
    }

    func problem(for rejection: CrossSiteGuard.Rejection, of request: Request) -> Problem {
        let isOrigin: Bool = rejection == .crossSite && request.headers.contains(.origin)
        return .forbidden((isOrigin ? settings.current.foreignOriginDetail : nil) ?? rejection.detail)
    }

    /// Adds CORS headers to an error response, so that the calling web page may read it. The CORS middleware cannot add
    /// them, because error responses bypass it. `known` holds the headers if they have already been computed.
    func addCORSHeaders(_ known: HTTPFields?, to response: inout Response, of request: Request) {
        guard let origin = request.headers[.origin], !response.headers.contains(.accessControlAllowOrigin),
            let headers = known ?? settings.current.corsHeaders?(origin)
        else { return }
        for name in [
            HTTPField.Name.accessControlAllowOrigin, .accessControlAllowCredentials, .accessControlExposeHeaders,
        ] { response.headers[name] = headers[name] }
        response.headers.append(HTTPField(name: .vary, value: "Origin"))
    }

    /// Returns the CORS headers for the request's origin, or nil if the origin is not allowed. The headers come from
    /// `HostSettings.corsHeaders` or, if that gives nil, from a synthetic preflight request sent through the middleware.
    func corsHeaders(for served: ServedRequest) async -> HTTPFields? {
        let request: Request = served.request
        guard let origin = request.headers[.origin] else { return nil }
        if let headers = settings.current.corsHeaders?(origin) { return headers.isEmpty ? nil : headers }
        var head = request.head
        head.method = .options
        head.headerFields = [
            .origin: origin,
            .accessControlRequestMethod: request.headers[.accessControlRequestMethod] ?? request.method.rawValue,
        ]
        let preflight = ServedRequest(
            Request(head: head, body: RequestBody(buffer: ByteBuffer())), arrival(of: head), from: served.source,
            control: served.control, peer: served.peer, maxBodyBytes: 0)
        let response: Response? = try? await preflight.route.respond(preflight.request, ServiceContext(preflight))
        return [origin, "*"].contains(response?.headers[.accessControlAllowOrigin]) ? response?.headers : nil
    }
}
