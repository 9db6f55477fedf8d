import ApusHTTP
import ApusObservability
import CoreMetrics
import NIOCore

/// Records a sidecar's requests on one event loop, under the same metric names that a `ServiceHost` uses.
final class SidecarMetrics {
    private struct Series: Hashable {
        let other: String
        let method: RequestHead.Method
        let status: Int
    }

    private static let maxTimers = 4096

    private let half: SidecarHalf
    private let factory: any MetricsFactory
    private var timers: [Series: Timer] = [:]

    init(_ half: SidecarHalf, factory: any MetricsFactory) {
        (self.half, self.factory) = (half, factory)
    }

    func record(_ request: Request, nanoseconds: Int64) {
        guard let forwarding = request.forwarding else { return }
        let status = request.callStatus
        let series =
            half.isOutbound
            ? Series(other: forwarding.peer, method: .other, status: status >= 500 ? 500 : 200)
            : Series(other: request.peer.mutual?.identity ?? "none", method: request.head.method, status: status)
        (timers[series] ?? makeTimer(series)).recordNanoseconds(nanoseconds)
    }

    private func makeTimer(_ series: Series) -> Timer {
        let service = ("service", half.origin.value.service)
        let timer =
            half.isOutbound
            ? Timer(
                label: "apus_client_call_duration_seconds",
                dimensions: [service, ("peer", series.other), ("outcome", series.status >= 500 ? "error" : "ok")],
                factory: factory)
            : Timer(
                label: "http_server_request_duration_seconds",
                dimensions: [
                    service, ("route", "/*"), ("method", series.method.label), ("status", String(series.status)),
                    ("caller", series.other),
                ], factory: factory)
        if timers.count < Self.maxTimers { timers[series] = timer }
        return timer
    }
}

extension Request {
    var callStatus: Int {
        switch grpcStatus {
        case nil, 0: status
        case 7: 403
        case 16: 401
        case 2, 4, 12, 13, 14, 15: 500
        default: 400
        }
    }
}

extension Trailers {
    var grpcStatus: Int? {
        let name = "grpc-status: ".utf8
        let line = lines.readableBytesView.split(separator: ASCII.lineFeed).first { $0.starts(with: name) }
        return line.flatMap { Int(String(decoding: $0.dropFirst(name.count).dropLast(), as: UTF8.self)) }
    }
}
