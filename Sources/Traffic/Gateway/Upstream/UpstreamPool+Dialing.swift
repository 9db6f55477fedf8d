import ApusCoordination
import ApusHTTP
import ApusPrimitives
import ApusTraffic
import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS

extension UpstreamPool {
    /// The size of the kernel's receive buffer. When the instance closes the connection, NIO reads the whole buffer
    /// despite back-pressure, so this size also bounds how much the gateway then holds in memory.
    private static let receiveBytes = 256 << 10
    private static let lookupPollInterval: TimeAmount = .milliseconds(5)

    /// The timeout that applies separately to the TCP connect, the TLS handshake and the HTTP/2 handshake.
    var connectTimeout: TimeAmount {
        max(.milliseconds(1), TimeAmount(plan.limits.connectTimeout ?? worker.settings.connectTimeout))
    }

    /// - Parameter done: is called with the channel before any bytes are read, or with nil if connecting failed.
    func dial(_ endpoint: Endpoint, offersHTTP2: Bool, done: @escaping ((any Channel)?) -> Void) {
        guard !endpoint.target.isPending else {
            return dial(endpoint, afterLookupUntil: .now() + connectTimeout, offersHTTP2: offersHTTP2, done: done)
        }
        let settings = worker.settings
        if settings.connectsInProcess, !offersHTTP2, plan.tls == nil, endpoint.identity == nil,
            let key = endpoint.address.map({ InProcessPorts.Key($0, endpoint: endpoint.privateEndpoint) }),
            let channel = InProcessPorts.connect(to: key, on: worker.loop)
        {
            // Defer the call, because callers assume that `done` never runs before `dial` has returned.
            return worker.loop.assumeIsolated().execute { done(channel.isActive ? channel : nil) }
        }
        let peerTLS: PeerTLS?
        do {
            peerTLS = try PeerTLS(
                to: endpoint.instance.service, as: endpoint.identity, at: endpoint.privateEndpoint,
                mesh: settings.mutualTLS, secret: settings.installationSecret)
        } catch {
            tlsFailed(with: endpoint, ErrorText.describe(error))
            return worker.loop.assumeIsolated().execute { done(nil) }
        }
        let bootstrap = ClientBootstrap(group: worker.loop)
            .connectTimeout(connectTimeout)
            .channelOption(.maxMessagesPerRead, value: 1)
            .channelOption(.recvAllocator, value: Worker.receiveBuffers)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.tcpOption(Worker.unsentLimit), value: .init(clamping: settings.highWaterBytes))
            .channelOption(.socketOption(.so_rcvbuf), value: .init(Self.receiveBytes))
            .channelOption(
                .writeBufferWaterMark, value: .init(low: settings.lowWaterBytes, high: settings.highWaterBytes))
        plan.keepalive?.apply(to: bootstrap)
        var connecting =
            endpoint.address.map { bootstrap.connect(to: $0) }
            ?? bootstrap.connect(host: endpoint.instance.host, port: endpoint.instance.port)
        if let host = endpoint.target.fallback?.description,
            let fallback = try? SocketAddress(ipAddress: host, port: endpoint.instance.port)
        {
            connecting = connecting.assumeIsolated().flatMapError { _ in bootstrap.connect(to: fallback) }.nonisolated()
        }
        connecting.assumeIsolated().whenComplete { [self] result in
            connectError =
                if case .failure(let error) = result { "\(endpoint.target.location): \(ErrorText.reason(error))" } else
                { nil }
            guard case .success(let channel) = result, channel.isActive else { return done(nil) }
            if let peerTLS { return secure(channel, to: endpoint, by: peerTLS, done: done) }
            guard let settings = plan.tls else { return done(channel) }
            let handshake = UpstreamHandshake(settings, timeout: connectTimeout) { [self] failure in
                guard let failure else { return done(channel) }
                channel.closeBelowTLS()
                tlsFailed(with: endpoint, failure)
                done(nil)
            }
            handshake.start(on: channel, context: offersHTTP2 ? tls?.http2 : tls?.http1, host: endpoint.instance.host)
        }
    }

    /// Waits until the endpoint's host name is resolved, and then connects to its first address.
    ///
    /// A DNS lookup cannot be cancelled, so it may outlive the event loop. A callback would then have no loop to run
    /// on. That is why this method polls for the result.
    private func dial(
        _ endpoint: Endpoint, afterLookupUntil deadline: NIODeadline, offersHTTP2: Bool,
        done: @escaping ((any Channel)?) -> Void
    ) {
        worker.loop.assumeIsolated().scheduleTask(in: Self.lookupPollInterval) { [self] in
            let target: UpstreamTarget? = set.locator?.resolve(endpoint.instance).first
            if let target, !target.isPending { return dial(Endpoint(target), offersHTTP2: offersHTTP2, done: done) }
            guard target != nil, NIODeadline.now() < deadline, worker.router != nil else {
                connectError = "cannot resolve \(endpoint.instance.host)"
                return done(nil)
            }
            dial(endpoint, afterLookupUntil: deadline, offersHTTP2: offersHTTP2, done: done)
        }
    }

    private func tlsFailed(with endpoint: Endpoint, _ reason: String) {
        connectError = "\(endpoint.target.location): TLS: \(reason)"
        worker.tlsFailed(with: endpoint.instance, reason)
    }

    private func secure(
        _ channel: any Channel, to endpoint: Endpoint, by tls: PeerTLS,
        done: @escaping ((any Channel)?) -> Void
    ) {
        let limit = worker.loop.scheduleTask(in: connectTimeout) { channel.closeBelowTLS() }
        let handshake = worker.loop.makeCompletedFuture { try tls.begin(on: channel) }.flatMap { $0 }
        handshake.assumeIsolated().whenComplete { [self] result in
            limit.cancel()
            guard case .failure(let error) = result else { return done(channel.isActive ? channel : nil) }
            channel.closeBelowTLS()
            tlsFailed(with: endpoint, ErrorText.describe(error))
            done(nil)
        }
    }
}

/// Waits for the TLS handshake with an instance before any request is sent, so that a failure is safe to retry.
private final class UpstreamHandshake: ChannelInboundHandler, AlarmTarget {
    typealias InboundIn = NIOAny

    private let settings: UpstreamTLS
    private let timeout: TimeAmount
    private var done: ((_ failure: String?) -> Void)?
    private var alarm = Alarm()

    init(_ settings: UpstreamTLS, timeout: TimeAmount, done: @escaping (_ failure: String?) -> Void) {
        self.settings = settings
        self.timeout = timeout
        self.done = done
    }

    func start(on channel: any Channel, context: NIOSSLContext?, host: String) {
        guard let context else { return finish("the certificates are not loaded") }
        alarm.set(.now() + timeout, on: channel.eventLoop, for: self)
        let name = settings.serverName ?? host
        // SNI cannot carry an IP address. If `name` is one, the certificate is checked against the socket's address.
        let isAddress = (try? SocketAddress(ipAddress: name, port: 0)) != nil
        do {
            try channel.pipeline.syncOperations.addHandler(self)
            try channel.pipeline.syncOperations.addHandler(
                NIOSSLClientHandler(context: context, serverHostname: isAddress ? nil : name), position: .first)
        } catch {
            finish(ErrorText.describe(error))
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent else { return }
        let isAccepted = settings.acceptsNames(of: try? context.pipeline.syncOperations.nioSSL_peerCertificate())
        finish(isAccepted ? nil : "the certificate has none of the subjectAltNames")
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        finish(ErrorText.describe(error))
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        finish("closed during the handshake")
        context.fireChannelInactive()
    }

    func alarmRang(at now: NIODeadline) {
        alarm = Alarm()
        finish("no handshake within connectTimeout")
    }

    private func finish(_ failure: String?) {
        alarm.cancel()
        done.take()?(failure)
    }
}
