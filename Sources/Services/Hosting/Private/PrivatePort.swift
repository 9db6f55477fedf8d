import ApusChannels
package import ApusHTTP
import ApusNet
import ApusPrimitives
package import Logging
package import NIOCore
import NIOPosix
import ServiceLifecycle

/// The one port on which the instances of a process are called by their peers.
///
/// A peer connects with TLS, and names a `PrivateEndpoint`. When it has proven that it has the installation's secret,
/// the connection is handed to that endpoint's server. In the mesh, a server verifies its peers by itself instead.
/// Plaintext connections go to the `OperatorRoutes`.
package final class PrivatePort: Service {
    /// Takes over a connection, on its event loop.
    package typealias Accept = @Sendable (any NIOCore.Channel) -> Void

    private struct Target {
        let verifiesPeers: Bool
        let accept: Accept
    }

    private struct State {
        var targets: [String: Target] = [:]
        var plaintext: Target?
        var names: Set<String> = []
        var listens: Bool = true
    }

    /// A registration needs a port. Only a privileged program can listen on this one, which discards all input.
    private static let closedPort: Int = 9

    package let secret: InstallationSecret
    let operators: OperatorRoutes
    private let settings: HostSettings
    private let logger: Logger
    private let state: Locked<State> = Locked(State())
    private let warnings: WarningPace = WarningPace(interval: .seconds(1))
    private let bound: Signal<SocketAddress> = Signal()

    /// - Parameters:
    ///   - settings: its address and limits.
    ///   - isOperator: returns whether a password or a bearer token is that of an operator.
    package init(
        settings: HostSettings, secret: InstallationSecret, logger: Logger,
        isOperator: @escaping @Sendable (String) -> Bool
    ) {
        self.settings = settings
        self.secret = secret
        self.logger = logger
        operators = OperatorRoutes(isOperator: isOperator)
    }

    /// The address, once the port listens. It throws the error of `run`, or `CancellationError`.
    package var address: SocketAddress {
        get async throws { try await bound.value }
    }

    /// Keeps the port closed, for a process that nobody needs to connect to. Call it before `run`.
    package func keepClosed() { state.withLock { $0.listens = false } }

    /// Accepts connections until graceful shutdown, which must come after that of the servers.
    ///
    /// - Throws: `HostError` if it cannot listen.
    package func run() async throws {
        defer { bound.fail(CancellationError()) }
        guard state.withLock({ $0.listens }) else {
            bound.send(try SocketAddress(ipAddress: "127.0.0.1", port: Self.closedPort))
            try? await gracefulShutdown()
            return
        }
        let plaintext: ServiceHost = operators.host(on: self, like: settings, logger: logger)
        let listener: ClosureService = ClosureService {
            // Otherwise the first probe or operator could find nobody to take the connection.
            _ = try await plaintext.boundAddress
            try await self.listen()
        }
        try await ServiceGroup(services: [plaintext, listener], logger: logger).run()
    }

    /// Hands the connections to `endpoint` to `accept` until graceful shutdown or cancellation, and then closes them.
    package func serve(_ endpoint: PrivateEndpoint, accept: @escaping Accept) async {
        let connections = OpenConnections()
        attach(endpoint, verifiesPeers: false) { channel in
            connections.add(channel)
            accept(channel)
        }
        try? await gracefulShutdown()
        detach(endpoint)
        connections.closeAll()
    }

    /// - Parameter endpoint: nil stands for plaintext.
    func attach(_ endpoint: PrivateEndpoint?, verifiesPeers: Bool, accept: @escaping Accept) {
        set(Target(verifiesPeers: verifiesPeers, accept: accept), for: endpoint)
    }

    func detach(_ endpoint: PrivateEndpoint?) { set(nil, for: endpoint) }

    /// Returns `wanted`, with a number if another instance has that name. The caller must `release` it.
    func reserve(_ wanted: String) -> String {
        state.withLock { state in
            var name: String = wanted
            var number: Int = 1
            while !state.names.insert(name).inserted {
                number += 1
                name = "\(wanted).\(number)"
            }
            return name
        }
    }

    func release(_ name: String) { state.withLock { _ = $0.names.remove(name) } }

    private func set(_ target: Target?, for endpoint: PrivateEndpoint?) {
        state.withLock { state in
            if let endpoint { state.targets[endpoint.serverName] = target } else { state.plaintext = target }
        }
    }

    private func listen() async throws {
        let listener = Listener(maxConnections: settings.maxConnections, logger: logger) { channel in
            let chooser = EndpointChooser(timeout: self.settings.readTimeout, choose: self.hand)
            try channel.pipeline.syncOperations.addHandler(chooser)
        }
        do {
            try await cancelWhenGracefulShutdown { [settings, bound] in
                try await listener.run(
                    host: settings.host, port: settings.port, group: MultiThreadedEventLoopGroup.singleton,
                    listening: { bound.send($0) })
            }
        } catch let error where error is IOError || error is SocketAddressError {
            let error = HostError(error, listeningOn: ServiceAddress(host: settings.host, port: settings.port))
            bound.fail(error)
            throw error
        }
    }

    private func hand(_ channel: any NIOCore.Channel, to choice: EndpointChooser.Choice) throws {
        let target: Target? = state.withLock { state in
            switch choice {
            case .plaintext: state.plaintext
            case .tls(let serverName): serverName.flatMap { state.targets[$0] }
            }
        }
        guard let target else { return channel.close(promise: nil) }
        if choice == .plaintext || target.verifiesPeers { return target.accept(channel) }
        let peer: String = channel.remoteAddress?.text ?? "?"
        try secret.accept(channel).whenComplete { result in
            switch result {
            case .success: target.accept(channel)
            case .failure(let error): self.warn(of: error, from: peer)
            }
        }
    }

    /// Logs at most once a second, because anybody can cause a flood of failed handshakes.
    private func warn(of error: any Error, from peer: String) {
        guard warnings.isDue() else { return }
        logger.warning(
            "the private port rejected a connection",
            metadata: ["peer": "\(peer)", "reason": "\(ErrorText.describe(error))"])
    }
}
