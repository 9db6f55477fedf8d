import ApusPrimitives
import ApusResilience
import NIOCore
import NIOPosix
import NIOSSL

/// Opens connections, and sets up TLS, authentication and the database.
final class RedisDialer: Sendable {
    /// The server's properties, from its reply to `HELLO`.
    struct Greeting {
        var isRESP3 = false
        var isCluster = false
        var isReplica = false
    }

    let address: RedisAddress
    let settings: RedisSettings
    private let group: any EventLoopGroup
    private let tls: NIOSSLContext?

    init(_ address: RedisAddress, settings: RedisSettings, group: any EventLoopGroup) throws(RedisError) {
        (self.address, self.settings, self.group) = (address, settings, group)
        tls = try address.tls?.context()
    }

    var deadline: MonotonicTime { TimeSource.continuous.now() + settings.timeout }

    /// - Throws: `RedisError`, `CancellationError`.
    func connect(
        to endpoint: RedisEndpoint, isSentinel: Bool = false, until deadline: MonotonicTime,
        listener: RedisConnection.Listener? = nil
    ) async throws -> (connection: RedisConnection, greeting: Greeting) {
        let connection = try await open(endpoint, until: deadline, listener: listener)
        do {
            let greeting = try await greet(connection, isSentinel: isSentinel, until: deadline)
            if greeting.isReplica, address.service != nil {
                throw RedisError.unavailable("\(endpoint) is not the primary")
            }
            return (connection, greeting)
        } catch {
            connection.close()
            guard var error = error as? RedisError else { throw error }
            error.mayHaveHappened = false
            throw error
        }
    }

    private func open(_ endpoint: RedisEndpoint, until deadline: MonotonicTime, listener: RedisConnection.Listener?)
        async throws -> RedisConnection
    {
        let remaining: Duration = deadline - TimeSource.continuous.now()
        let limit: Duration = min(remaining, address.connectTimeout ?? remaining)
        let bootstrap = ClientBootstrap(group: group)
            .connectTimeout(.nanoseconds(max(limit.nanoseconds, 1_000_000)))
            .channelOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 2_048, initial: 4_096, maximum: 65_536))
        let socket =
            endpoint.port == 0
            ? bootstrap.connect(unixDomainSocketPath: endpoint.host)
            : bootstrap.channelOption(.socketOption(.so_keepalive), value: 1).connect(
                host: endpoint.host, port: endpoint.port)
        let opening = socket.flatMapThrowing { [self] socket in
            let connection = RedisConnection(socket, to: endpoint, settings: settings, listener: listener)
            if let tls {
                let isName = (try? SocketAddress(ipAddress: endpoint.host, port: 0)) == nil
                try socket.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: tls, serverHostname: isName ? endpoint.host : nil))
            }
            try socket.pipeline.syncOperations.addHandler(
                ReplyHandler(connection, maxReplyBytes: settings.maxReplyBytes))
            return connection
        }
        do {
            return try await Waiter.wait { waiter in opening.whenComplete { waiter.answer($0) } }
        } catch {
            socket.whenSuccess { $0.close(promise: nil) }
            try Task.checkCancellation()
            throw RedisError.unavailable("cannot connect to \(endpoint): \(ErrorText.reason(error))")
        }
    }

    private func greet(_ connection: RedisConnection, isSentinel: Bool, until deadline: MonotonicTime) async throws
        -> Greeting
    {
        let login = isSentinel ? address.sentinelLogin : address.login
        var commands: [RedisCommand] = []
        if let password = login.password, login.user != nil || !password.isEmpty {
            commands.append(RedisCommand("AUTH", login.user, password))
        }
        if !isSentinel, address.database != 0 { commands.append(RedisCommand("SELECT", address.database)) }
        if !isSentinel, let name = address.clientName { commands.append(RedisCommand("CLIENT", "SETNAME", name)) }
        commands.append(RedisCommand("HELLO", address.speaksRESP3 ? 3 : 2))
        var replies = try await connection.send(commands, until: deadline)
        let hello = replies.removeLast()
        for reply in replies { try reply.get() }
        if case .error(let text) = hello {
            // Servers before Redis 6, and some proxies, speak RESP2 alone.
            if text.hasPrefix("ERR unknown") || text.hasPrefix("NOPROTO") { return Greeting() }
            if text.hasPrefix("NOAUTH") { throw RedisError(reply: "NOAUTH \(connection.endpoint) asks for a password") }
        }
        let fields = try hello.fields()
        return Greeting(
            isRESP3: address.speaksRESP3, isCluster: fields["mode"] == .bytes("cluster"),
            isReplica: fields["role"] == .bytes("replica"))
    }
}
