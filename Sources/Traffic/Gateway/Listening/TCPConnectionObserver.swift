import ApusHTTP
import ApusTraffic
import CoreMetrics

/// Records the metrics of a TCP route's connection, which the gateway represents internally as a CONNECT request.
final class TCPConnectionObserver: ExchangeObserver {
    private let request: Request
    private let labels: [(String, String)]
    private var result: String

    private init(_ request: Request, to forwarding: Forwarding?) {
        self.request = request
        labels = [("route", forwarding?.label ?? "none"), ("service", forwarding?.pool?.plan.name ?? "gateway")]
        result = forwarding == nil ? "unrouted" : "failed"
    }

    static func route(_ request: Request) -> Router.Decision {
        let forwarding = request.peer.tcpTarget.take()?.choose(for: request)
        let observer = TCPConnectionObserver(request, to: forwarding)
        observer.count("apus_gateway_tcp_connections_opened_total")
        request.observe(observer)
        return forwarding.map { .forward($0) } ?? .reply(.notFound, cors: nil)
    }

    func responseBegan(_ response: inout Response) {
        switch response.head.status {
        case 200: result = "forwarded"
        case 401, 403, 429: result = "denied"
        default: break
        }
    }

    func finished(status: Int, isComplete: Bool) {
        count("apus_gateway_tcp_connections_closed_total", [("result", result)])
        guard result == "forwarded" else { return }
        count("apus_gateway_tcp_bytes_total", [("direction", "received")], by: request.bodyBytes)
        count("apus_gateway_tcp_bytes_total", [("direction", "sent")], by: request.responseBytes)
    }

    private func count(_ name: String, _ more: [(String, String)] = [], by amount: Int = 1) {
        Counter(label: name, dimensions: labels + more, factory: request.worker.core.factory).increment(by: amount)
    }
}
