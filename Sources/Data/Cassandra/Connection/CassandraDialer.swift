import ApusNet
import ApusPrimitives
import ApusResilience
import NIOCore
import NIOPosix
import NIOSSL

/// Opens connections, and sets up TLS, authentication and the keyspace.
final class CassandraDialer: Sendable {
    let address: CassandraAddress
    let settings: CassandraSettings
    /// Whether the nodes respond to `OPTIONS` before `STARTUP` without queueing it, as Cassandra does since version 4.
    let expeditesProbes: Locked<Bool> = Locked(true)
    private let group: any EventLoopGroup
    private let tls: NIOSSLContext?
    /// The last resolved address of each named seed. The ring has only addresses, and certificates often only names.
    private let resolved = Locked<[HostPort: HostPort]>([:])

    init(_ address: CassandraAddress, settings: CassandraSettings, group: any EventLoopGroup) throws(CassandraError) {
        (self.address, self.settings, self.group) = (address, settings, group)
        do {
            let files = ClientTLS(
                authorityFile: address.tls["ssl_ca_certs"], certificateFile: address.tls["ssl_certfile"],
                keyFile: address.tls["ssl_keyfile"])
            tls = address.isSecure ? try NIOSSLContext(configuration: files.load()) : nil
        } catch {
            let files = address.tls.filter { $0.key != "ssl_server_name" }.values.sorted()
            throw CassandraError(.invalid, "cannot load \(files.joined(separator: ", ")): \(ErrorText.describe(error))")
        }
    }

    /// - Throws: `CassandraError`, `CancellationError`.
    func connect(to endpoint: HostPort, listener: CassandraConnection.Listener? = nil) async throws
        -> CassandraConnection
    {
        let connection = try await open(endpoint, listener: listener)
        do {
            try await limited { try await self.greet(connection) }
            return connection
        } catch {
            connection.close()
            throw (error as? CassandraError)?.with(mayHaveHappened: false) ?? error
        }
    }

    /// Runs internal work with a full call timeout, instead of the deadline of the call that triggered it.
    func limited<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        do {
            return try await Deadline.$current.withValue(nil) {
                try await Deadline.within(settings.timeout, body)
            }
        } catch is ResilienceError {
            throw CassandraError.unreachable("a node did not respond within \(DurationText.rounded(settings.timeout))")
        }
    }

    /// Confirms that the node of a stalled connection is alive, if it responds on a new one.
    private func probe(for stalled: CassandraConnection) {
        // The task ends within twice `maxSilence`, by the timeout for connecting and by the probe's own heartbeat.
        Task {
            guard let probe = try? await open(stalled.endpoint, listener: nil, isProbe: true) else { return }
            defer { probe.close() }
            if expeditesProbes.withLock({ $0 }), (try? await probe.send(CQLFrame(opcode: .options))) == nil { return }
            stalled.streams.withLock { $0.confirm(at: TimeSource.continuous.now()) }
        }
    }

    private func open(_ endpoint: HostPort, listener: CassandraConnection.Listener?, isProbe: Bool = false)
        async throws
        -> CassandraConnection
    {
        let socket = ClientBootstrap(group: group)
            .connectTimeout(.nanoseconds(max(settings.maxSilence.nanoseconds, 1_000_000)))
            .connect(host: endpoint.host, port: endpoint.port)
        let opening = socket.flatMapThrowing { [self] socket in
            let reached = HostPort(host: socket.remoteAddress?.ipAddress ?? endpoint.host, port: endpoint.port)
            if let tls {
                try socket.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: tls, serverHostname: serverName(of: endpoint, at: reached)))
            }
            let connection = CassandraConnection(socket, to: reached, settings: settings, listener: listener)
            try socket.pipeline.syncOperations.addHandler(
                CQLFrameHandler(connection, maxReplyBytes: settings.maxReplyBytes) {
                    if !isProbe { self.probe(for: connection) }
                })
            return connection
        }
        do {
            return try await Waiter.wait { waiter in opening.whenComplete { waiter.answer($0) } }
        } catch {
            socket.whenSuccess { $0.close(promise: nil) }
            try Task.checkCancellation()
            throw CassandraError.unreachable("cannot connect to \(endpoint): \(ErrorText.reason(error))")
        }
    }

    /// Returns the name that the certificate must have, or nil to verify the address.
    private func serverName(of endpoint: HostPort, at reached: HostPort) -> String? {
        if let name = address.tls["ssl_server_name"] { return name }
        return resolved.withLock { resolved in
            guard (try? SocketAddress(ipAddress: endpoint.host, port: 0)) == nil else {
                return address.seeds.first { resolved[$0] == reached }?.host
            }
            resolved[endpoint] = reached
            return endpoint.host
        }
    }

    private func greet(_ connection: CassandraConnection) async throws {
        var response = try await connection.send(.startup)
        if case .wantsLogin = response {
            guard let (user, password) = address.login else {
                throw CassandraError(.denied, "\(connection.endpoint) asks for a user and a password")
            }
            response = try await connection.send(.login(user: user, password: password))
        }
        guard case .ready = response else {
            throw CassandraError(.denied, "\(connection.endpoint) asks for another login than by password")
        }
        if let keyspace = address.keyspace { _ = try await connection.rows("USE \"\(keyspace)\"") }
        if connection.listener != nil { _ = try await connection.send(.register) }
    }
}
