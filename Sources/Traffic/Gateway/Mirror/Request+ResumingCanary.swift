import ApusJSON
import ApusText

extension Request {
    /// Handles `POST /traffic/resume?route=NAME` on the admin listener, which starts a stopped canary again.
    func resumeCanary(among routing: Routing) -> LocalReply {
        // Allow only local clients. The admin listener has no authentication, and is often exposed to serve metrics.
        guard peer.loopbackPort != nil, peer.address.hasPrefix("127.") || peer.address == "::1" else {
            return LocalReply(.forbidden("A canary can be resumed only from the gateway's own machine."))
        }
        guard let query, query.hasPrefix("route="),
            let name = URLCoding.decodeField(Array(query.trimmingPrefix("route=").utf8))
        else { return LocalReply(.badRequest("Name the route as /traffic does: /traffic/resume?route=NAME.")) }
        guard routing.canaries.count(where: { $0.route == name && $0.resume(logger: worker.core.logger) }) > 0 else {
            return LocalReply(.notFound("No route of this name has a stopped canary."))
        }
        worker.core.canaries.wake()
        return LocalReply(status: 200, text: Array("resumed\n".utf8))
    }
}
