import ApusChannels
import ApusMessaging
import ApusNet
import Logging
import NIOCore
import NIOPosix
import NIOSSL

/// Makes connections to one server.
struct AMQPDialer: Sendable {
    let address: AMQPAddress
    private let tls: NIOSSLContext?
    let logger: Logger

    init(_ address: AMQPAddress, logger: Logger) throws(MessagingError) {
        (self.address, self.logger) = (address, logger)
        do {
            let files = ClientTLS(
                authorityFile: address.files["cacertfile"], certificateFile: address.files["certfile"],
                keyFile: address.files["keyfile"])
            tls = address.isSecure ? try NIOSSLContext(configuration: files.load()) : nil
        } catch {
            throw MessagingError(.invalid, "cannot load \(address.files.values.sorted()): \(error)", cause: error)
        }
    }

    /// Returns when the server has let it in.
    func connect() async throws -> AMQPConnection {
        let (loop, handler) = (MultiThreadedEventLoopGroup.singleton.next(), AMQPHandler(address, logger: logger))
        let socket = ClientBootstrap(group: loop).connect(host: address.host, port: address.port)
            .flatMapThrowing { socket in
                try addHandlers(handler, to: socket.pipeline.syncOperations)
                return socket
            }
        socket.whenFailure { error in
            handler.end("\((error as? NIOConnectionError)?.connectionErrors.first?.error ?? error)")
        }
        do {
            try await handler.opened.value
            return AMQPConnection(socket: try await socket.get(), handler: handler)
        } catch {
            socket.whenSuccess { $0.close(promise: nil) }
            throw error
        }
    }

    func withConnection<Value>(_ body: (AMQPConnection) async throws -> Value) async throws -> Value {
        let connection = try await connect()
        do {
            let value = try await body(connection)
            await connection.close()
            return value
        } catch {
            await connection.close()
            throw error
        }
    }

    private func addHandlers(_ handler: AMQPHandler, to pipeline: ChannelPipeline.SynchronousOperations) throws {
        if let tls {
            let isName = (try? SocketAddress(ipAddress: address.host, port: 0)) == nil
            try pipeline.addHandler(NIOSSLClientHandler(context: tls, serverHostname: isName ? address.host : nil))
        }
        let beat = Int64(address.heartbeatSeconds) * 1000
        try pipeline.addHandlers(
            IdleStateHandler(readTimeout: .milliseconds(beat * 2), writeTimeout: .milliseconds(beat / 2)),
            ByteToMessageHandler(AMQPFrame.Decoder()), handler)
    }
}
