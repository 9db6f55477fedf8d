import ApusHTTP
import ApusNet
import ApusPrimitives
import ApusTraffic
import Logging
import NIOCore

struct ListenerSetup: Sendable {
    let listener: GatewayListener
    /// The loaded TLS configuration; nil for a plaintext listener, and if loading failed (see `fault`).
    private(set) var tls: TLSFront?
    /// The reason why TLS could not be set up at all, such as a missing CA file for client certificates.
    private(set) var fault: String?

    /// - Parameter waits: if true, invalid TLS files do not make this throw, so the gateway can wait for valid ones.
    init(_ listener: GatewayListener, waits: Bool, logger: Logger) throws {
        self.listener = listener
        do {
            tls = try listener.tls.map { try TLSFront($0, waitsForCertificates: waits, logger: logger) }
        } catch {
            guard waits else { throw error }
            fault = ErrorText.describe(error)
        }
    }

    /// The errors from loading the listener's TLS files. Certificates that the gateway obtains by ACME (`isAutomatic`)
    /// are skipped, because their files may not exist yet.
    var faults: [String] {
        fault.map { [$0] } ?? tls?.certificates.compactMap { $0.isAutomatic ? nil : $0.fault } ?? []
    }

    /// Returns whether the port can be opened. A plaintext listener can always open. A TLS listener needs a usable
    /// certificate, a certificate that ACME will obtain, or a route that passes TLS through.
    func canOpen(under policy: GatewayPolicy) -> Bool {
        listener.tls == nil || tls?.certificates.contains { $0.isAutomatic || $0.fault == nil } == true
            || policy.serverNames[listener.name]?.rules.contains {
                if case .forward = $0.action { true } else { false }
            }
                == true
    }

    func serve(_ channel: any Channel, by worker: Worker) throws {
        let pipeline = channel.pipeline.syncOperations
        let client = ClientHandler(
            peer: Peer(listener), origin: listener.expectsProxyProtocol ? .proxied : .accepted,
            slot: ConnectionSlot.track(channel), worker: worker)
        if client.origin == .proxied { try pipeline.addHandler(ProxyHeaderReader(for: client)) }
        if let router = worker.router?.connections, router.routes(listener) {
            if router.needsServerName(on: listener) {
                client.peer.awaitsServerName = true
                try pipeline.addHandler(ClientHelloReader { try handler(for: $0, of: client, by: router) })
            } else {
                _ = router.assign(client.peer, serverName: nil, on: listener)
            }
        } else if listener.tls != nil {
            guard let tls else { throw ChannelError.ioOnClosedChannel }
            try tls.install(in: channel)
        }
        try client.install(in: channel)
    }

    private func handler(for hello: ClientHello, of client: ClientHandler, by router: ConnectionRouter) throws
        -> (any ChannelHandler)?
    {
        client.peer.awaitsServerName = false
        guard router.assign(client.peer, serverName: hello.serverName, on: listener) else {
            client.beginTunnel()
            return nil
        }
        guard let tls else { throw ChannelError.ioOnClosedChannel }
        return try tls.makeHandler(for: hello, negotiatesProtocol: !client.peer.isTCP)
    }
}
