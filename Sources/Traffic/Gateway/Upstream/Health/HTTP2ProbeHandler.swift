import ApusHTTP
import ApusPrimitives
import ApusTraffic
import NIOCore

/// Sends a health probe by HTTP/2: a `GET`, or a call of gRPC's health service.
final class HTTP2ProbeHandler: HTTP2Driver {
    /// The protobuf encoding of a `HealthCheckResponse` whose status is `SERVING`.
    private static let serving: [UInt8] = [0x08, 0x01]
    private static let messagePrefixBytes: Int = 5

    private let probe: EndpointProbe
    /// The request headers; nil once they have been sent.
    private var request: HTTP2Headers?
    /// The body of the gRPC request; nil for a `GET`.
    private let message: ByteBuffer?
    private var status: Int?
    private var grpcStatus: Int?
    private var body: [UInt8] = []

    /// - Parameter lines: additional request headers, as HTTP/1.1 header lines.
    init(_ probe: EndpointProbe, host: String, lines: String, channel: any Channel) {
        var path: String = "/grpc.health.v1.Health/Check"
        var fields = ByteBuffer(string: lines)
        var message: ByteBuffer?
        if case .http(let target) = probe.scope.check.probe { path = target }
        if case .grpc(let service) = probe.scope.check.probe {
            message = Self.message(for: service)
            fields.writeString("content-type: application/grpc\r\nte: trailers\r\n")
        }
        var headers = HTTP2Headers()
        headers.append(.method, message == nil ? "GET" : "POST")
        headers.append(.scheme, probe.scope.tls == nil ? "http" : "https")
        headers.append(.authority, host)
        headers.append(.path, path)
        headers.append(lines: &fields) { _ in .literal }
        self.probe = probe
        self.message = message
        request = headers
        super.init(role: .client, configuration: HTTP2Configuration(), channel: channel)
    }

    override func handle(_ event: HTTP2Event) {
        switch event {
        case .settingsChanged:
            guard let request = request.take() else { return }
            guard let stream = try? http2.openStream(adding: request, endStream: message == nil) else {
                return probe.finish(failure: "the server accepts no HTTP/2 stream")
            }
            if let message { http2.sendData(message, on: stream, endStream: true) }
        case .headers(_, let headers, _):
            status = headers.integer(.status)
            grpcStatus = headers.integer(.grpcStatus)
        case .data(_, let chunk, _):
            body += chunk.readableBytesView
            if body.count > EndpointProbe.maxResponseBytes { report() }
        case .trailers(_, let trailers): grpcStatus = trailers.integer(.grpcStatus)
        case .closed, .failed: report()
        default: break
        }
    }

    override func ended() { report() }

    private func report() {
        guard let status else { return probe.finish(failure: "the connection was closed before an HTTP/2 response") }
        guard message != nil else { return probe.finish(status: status) }
        guard status == 200 else { return probe.finish(failure: "status \(status)") }
        guard grpcStatus == 0 else {
            return probe.finish(failure: "gRPC status \(grpcStatus.map(String.init) ?? "missing")")
        }
        let isServing = body.first == 0 && body.dropFirst(Self.messagePrefixBytes).starts(with: Self.serving)
        probe.finish(failure: isServing ? nil : "not serving")
    }

    /// Encodes a `HealthCheckRequest`, whose only field is the service's name.
    private static func message(for service: String) -> ByteBuffer {
        let fields: [UInt8] = ProtobufBuilder.bytes { $0.string(1, service) }
        var message = ByteBuffer(bytes: [0])
        message.writeInteger(UInt32(fields.count))
        message.writeBytes(fields)
        return message
    }
}
