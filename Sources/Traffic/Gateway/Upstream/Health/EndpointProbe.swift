import ApusCoordination
import ApusPrimitives
import ApusTraffic
import NIOCore

/// One health probe of one endpoint. Each probe opens a new connection, so it also tests that connecting works.
final class EndpointProbe: AlarmTarget {
    /// The maximum number of response bytes that a probe reads. A probe reads a shorter response completely, even if it
    /// needs only the status, because closing a socket with unread bytes would send a TCP reset.
    static let maxResponseBytes: Int = 32 << 10

    let scope: HealthTable.Scope
    private var done: ((_ failure: String?) -> Void)?
    private var channel: (any Channel)?
    private var alarm: Alarm = Alarm()

    /// - Parameter done: called once with the failure, or with nil if the probe passed. Not called after cancellation.
    init(_ scope: HealthTable.Scope, done: @escaping (_ failure: String?) -> Void) {
        self.scope = scope
        self.done = done
    }

    func start(_ target: UpstreamTarget, through pool: UpstreamPool) {
        var target = target
        target.instance.port = scope.check.port ?? target.instance.port
        let endpoint = Endpoint(target)
        alarm.set(.now() + TimeAmount(scope.check.timeout), on: pool.worker.loop, for: self)
        pool.dial(endpoint, offersHTTP2: scope.usesHTTP2) { [self] channel in
            guard let channel else { return finish(failure: pool.connectError ?? "the connection was closed") }
            self.channel = channel
            guard done != nil else { return cancel() }
            do {
                try send(to: endpoint, on: channel, via: pool.worker.settings.via)
            } catch {
                finish(failure: ErrorText.describe(error))
            }
        }
    }

    func alarmRang(at now: NIODeadline) {
        alarm = Alarm()
        finish(failure: "no response within \(scope.check.timeout.brief)")
    }

    func finish(status: Int) {
        finish(failure: scope.check.expectedStatuses.contains { $0.contains(status) } ? nil : "status \(status)")
    }

    func finish(failure: String?) {
        let done = self.done
        cancel()
        done?(failure)
    }

    func cancel() {
        done = nil
        alarm.cancel()
        // Close on the next tick of the event loop, because the channel's own read handler may be our caller.
        if let channel = channel.take() { channel.eventLoop.execute { channel.closeWithoutWaiting() } }
    }

    private func send(to endpoint: Endpoint, on channel: any Channel, via: String) throws {
        let isDefaultPort = endpoint.instance.port == (scope.tls == nil ? 80 : 443)
        let host: String =
            scope.check.host ?? scope.tls?.serverName
            ?? (isDefaultPort ? HostPort.bracketed(endpoint.instance.host) : endpoint.authority)
        var fields: [String: String] = ["user-agent": "apus-health-check", "via": "1.1 \(via)"]
        for (name, value) in scope.check.headers { fields[name.lowercased()] = value }
        let lines: String = fields.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)\r\n" }.joined()
        let pipeline = channel.pipeline.syncOperations
        switch scope.check.probe {
        case .tcp: finish(failure: nil)
        case .http(let path) where !scope.usesHTTP2:
            try pipeline.addHandler(HTTP1ProbeHandler(self))
            let head = "GET \(path) HTTP/1.1\r\nhost: \(host)\r\n\(lines)connection: close\r\n\r\n"
            channel.writeAndFlush(ByteBuffer(string: head), promise: nil)
        case .http, .grpc: try pipeline.addHandler(HTTP2ProbeHandler(self, host: host, lines: lines, channel: channel))
        }
    }
}
