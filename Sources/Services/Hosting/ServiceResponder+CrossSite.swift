import ApusHTTP
import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore

extension ServiceResponder {
    /// Returns why the `CrossSiteGuard` rejects a request, or nil.
    func crossSiteRejection(of request: Request, on channel: any Channel) -> CrossSiteGuard.Rejection? {
        let head = request.head
        return crossSite.rejection(
            authority: head.authority ?? "", isRead: head.method == .get || head.method == .head,
            checksHost: head.scheme == "http" && channel.localAddress?.isLoopback == true
        ) { name in head.headerFields.first { $0.name.canonicalName == name }?.value }
    }

    /// Returns whether the service's own CORS middleware or routes allow the request's origin, by asking them as a
    /// browser's preflight would.
    func allowsByCORS(_ request: Request, _ context: ServiceContext) async -> Bool {
        guard let origin = request.headers[.origin] else { return false }
        var head = request.head
        head.method = .options
        head.headerFields = [
            .origin: origin,
            .accessControlRequestMethod: request.headers[.accessControlRequestMethod] ?? request.method.rawValue,
        ]
        let preflight = Request(head: head, body: RequestBody(buffer: ByteBuffer()))
        let response = try? await router.respond(to: preflight, context: context)
        return [origin, "*"].contains(response?.headers[.accessControlAllowOrigin])
    }
}
