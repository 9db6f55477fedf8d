import ApusHTTP
import ApusTraffic
import NIOCore

/// An HTTP/2 connection to an instance, shared by many exchanges.
final class HTTP2UpstreamHandler: BatchingHTTP2Driver, AlarmTarget {
    /// The maximum number of concurrent streams on one connection. Further exchanges get another connection.
    static let maxStreams = 100

    let pool: UpstreamPool
    private let endpoint: Endpoint
    private var streams = StreamSlots<HTTP2UpstreamStream>()
    private var requests = 0
    private var awaitsSettings = true
    private var alarm = Alarm()
    /// The time at which the connection became idle; nil while a stream is open.
    private(set) var idleSince: NIODeadline? = .now()

    init(_ endpoint: Endpoint, pool: UpstreamPool, channel: any Channel) {
        self.endpoint = endpoint
        self.pool = pool
        let settings = pool.worker.settings
        var configuration = HTTP2Configuration(settings, headBytes: settings.maxResponseHeaderBytes)
        // Allow every stream to fill its window with unread bytes. With a lower limit, a few clients that stop reading
        // could stall all the other streams on this connection.
        configuration.maxUnreadBytes = Self.maxStreams * configuration.streamWindow + configuration.connectionWindow
        super.init(role: .client, configuration: configuration, channel: channel, batch: pool.worker.batch)
        DirectSocket.install(in: channel, batch: pool.worker.batch)
        pool.worker.upstreams += 1
        alarm.set(.now() + pool.connectTimeout, on: loop, for: self)
    }

    var hasRoom: Bool { http2.canOpenStream && http2.openStreams < Self.maxStreams }

    func open(_ stream: HTTP2UpstreamStream, _ headers: HTTP2Headers, endStream: Bool) -> HTTP2Stream? {
        willSend()
        guard let id = try? http2.openStream(adding: headers, endStream: endStream) else { return nil }
        streams[id] = stream
        idleSince = nil
        requests += 1
        if requests >= pool.plan.limits.maxRequestsPerConnection ?? .max { retire() }
        return id
    }

    /// Stops opening streams on this connection, and closes it when the last open stream ends. GOAWAY is sent only
    /// then, because some servers abort all streams when they receive it.
    func retire() {
        endpoint.multiplexed.removeAll { $0 === self }
        guard http2.openStreams == 0 else { return }
        willSend()
        http2.shutDown()
    }

    override func handle(_ event: HTTP2Event) {
        switch event {
        case .headers(let id, let headers, let endStream): streams[id]?.received(headers, endStream: endStream)
        case .data(let id, let chunk, let endStream): streams[id]?.received(chunk, endStream: endStream)
        case .trailers(let id, let trailers): streams[id]?.responseEnded(Trailers(trailers.trailerLines))
        case .writable(let id): streams[id]?.becameWritable()
        case .closed(let id, let reason):
            streams[id].take()?.closed(reason)
            guard http2.openStreams == 0 else { return }
            idleSince = .now()
            if !endpoint.multiplexed.contains(where: { $0 === self }) { retire() }
        case .settingsChanged: greeted(isUsable: hasRoom)
        case .drained: closeWhenWritten()
        case .failed: greeted(isUsable: false)
        default: break
        }
    }

    override func ended() {
        greeted(isUsable: false)
        endpoint.multiplexed.removeAll { $0 === self }
        pool.worker.upstreams -= 1
    }

    func alarmRang(at now: NIODeadline) {
        alarm = Alarm()
        greeted(isUsable: false)
    }

    private func greeted(isUsable: Bool) {
        guard awaitsSettings else { return }
        awaitsSettings = false
        alarm.cancel()
        let waiting = endpoint.awaitingHTTP2.take() ?? []
        guard isUsable else {
            closeWhenWritten()
            // The HTTP/2 handshake failed. Count the failure against the instance's health only if its pool is set to
            // HTTP/2, or the instance announced HTTP/2 support (`isMultiplexed`). Without this check, a client could
            // get a healthy HTTP/1.1-only instance ejected just by sending it gRPC requests.
            let isExpected = pool.plan.version == .http2 || endpoint.isMultiplexed
            for exchange in waiting { exchange.notConnected(blamesInstance: isExpected) }
            return
        }
        endpoint.multiplexed.append(self)
        for exchange in waiting { exchange.linkAgain() }
        if endpoint.isRemoved { retire() }
    }
}
