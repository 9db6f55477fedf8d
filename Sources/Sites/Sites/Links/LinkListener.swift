import ApusNet
import ApusPSK
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import Logging
import NIOCore
import NIOPosix
import NIOSSL

/// The server side of the links between sites: RPC frames over TLS.
struct LinkListener: Sendable {
    /// The set of open connections, behind a lock. The locked value becomes nil when the listener stops.
    private typealias Connections = Locked<LinkAdmission<any Channel>?>

    /// The time that a new connection has to authenticate: enough for two slow round trips and a retransmission.
    static let authenticationTimeout = TimeAmount.seconds(5)
    /// The maximum number of authenticated connections. A client process normally opens three connections: two for
    /// health probes and one for RPC calls. It opens a few more if the network is slow.
    private static let maxAuthenticated = 2048
    private static let maxUnauthenticated = 512
    private static let backlog: Int32 = 4096

    let endpoint: SiteEndpointID
    let key: SiteKey
    let logger: Logger
    /// Handles a call, given the method's name and its encoded input.
    let handle: @Sendable (String, [UInt8]) async throws -> [UInt8]

    /// Serves until the task is cancelled, then closes all connections.
    ///
    /// - Throws: `SiteError` `.cannotListen`.
    func run(at address: SiteAddress) async throws {
        let open = Connections(
            LinkAdmission(maxAuthenticated: Self.maxAuthenticated, maxUnauthenticated: Self.maxUnauthenticated))
        let server: any Channel
        do {
            let tls = try PreSharedKeyTLS.server(hint: endpoint.site) { [key] _ in key.tlsKey }
            // `LinkAdmission` prefers authenticated connections. This limit is reached only if files are short.
            let limit = ConnectionLimit(.max, logger: logger)
            server = try await Listener.bootstrap(backlog: Self.backlog, limit: limit) {
                try admit($0, tls, among: open)
            }
            .bind(host: address.host, port: address.port).get()
        } catch {
            throw SiteError(
                .cannotListen, "the site \(endpoint.site) cannot listen on \(address): \(ErrorText.describe(error))")
        }
        await Listener.acceptUntilCancelled(server)
        let channels = open.withLock { exchange(&$0, with: nil) }?.connections ?? []
        for channel in channels { channel.disconnectLink() }
        for channel in channels { try? await channel.closeFuture.get() }
    }

    private func admit(_ channel: any Channel, _ tls: NIOSSLContext, among open: Connections) throws {
        let source = channel.remoteAddress?.ipAddress ?? ""
        guard let (id, evicted) = open.withLock({ $0?.admit(channel, from: source) }) else {
            return channel.close(promise: nil)
        }
        evicted?.disconnectLink()
        let check = channel.eventLoop.scheduleTask(in: Self.authenticationTimeout) {
            if open.withLock({ $0?.isAuthenticated(id) }) != true { channel.disconnectLink() }
        }
        channel.closeFuture.whenComplete { _ in
            check.cancel()
            open.withLock { $0?.remove(id, from: source) }
        }
        let observer = LinkHandshakeObserver {
            guard open.withLock({ $0?.authenticate(id, from: source) }) == true else {
                return channel.close(promise: nil)
            }
            let service = RPCService(LinkMessage.service) { $0.on(LinkMessage.call) { try await respond(to: $0) } }
            try FrameServer([service], logger: logger).serve(channel)
        }
        try channel.pipeline.syncOperations.addHandlers(LinkDisconnector(), NIOSSLServerHandler(context: tls), observer)
    }

    private func respond(to message: [UInt8]) async throws -> [UInt8] {
        var reader = ByteReader(message)
        let method = try reader.readString()
        do {
            return LinkMessage.response(try await handle(method, Array(message.suffix(reader.remaining))))
        } catch {
            return try LinkMessage.response(problem(of: error, thrownBy: method))
        }
    }

    private func problem(of error: any Error, thrownBy method: String) -> Problem {
        if let problem = error as? Problem { return problem }
        if (error as? ResilienceError)?.code == .deadlineExceeded {
            return .timeout("The deadline passed at the site \(endpoint.site).")
        }
        if !Task.isCancelled {
            logger.error(
                "a handler failed", metadata: ["method": "\(method)", "error": "\(ErrorText.describe(error))"])
        }
        return .internalError()
    }
}
