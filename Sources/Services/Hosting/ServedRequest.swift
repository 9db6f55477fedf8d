import ApusHTTP
import ApusObservability
import ApusRPC
import HTTPTypes
import Hummingbird
import Logging
import NIOCore

/// A request on its way through the `ServiceResponder`.
///
/// It is a class, so that each step passes one reference on. A request that waits for admission then keeps only small
/// async frames in memory.
// Safe: the steps of a request run one after the other, and nothing changes it once its handler has started.
final class ServedRequest: @unchecked Sendable {
    var request: Request
    var match: RouteMatch
    let arrival: RequestArrival
    let source: ApplicationRequestContextSource
    let control: ConnectionControl
    let peer: MutualPeer?
    let maxBodyBytes: Int
    var meshReply: HostMesh.Reply?
    /// Applies the service mesh's authorization policy to the RPC calls of this request.
    var meshCheck: CallPath.Check?

    init(
        _ request: Request, _ arrival: RequestArrival, from source: ApplicationRequestContextSource,
        control: ConnectionControl, peer: MutualPeer?, maxBodyBytes: Int
    ) {
        self.request = request
        match = arrival.match
        self.arrival = arrival
        self.source = source
        self.control = control
        self.peer = peer
        self.maxBodyBytes = maxBodyBytes
    }

    var route: Route { match.route }

    /// Gives the request the spelling of its target by which it was matched, so that middleware sees the same path.
    ///
    /// - Throws: `Problem` 400 for an invalid target.
    func respell() throws {
        guard let target: String = try match.respelledTarget?.get() else { return }
        var head: HTTPRequest = request.head
        head.path = target
        request = Request(head: head, body: request.body)
    }
}
