import ApusHTTP
import ApusPrimitives
import Foundation
import Logging
import NIOCore
import ServiceLifecycle

struct DrainingServer: Service {
    let server: any Service
    let inProcess: InProcessListener?
    let channel: ServiceChannel
    let settings: HostSettings
    let connections: OpenConnections
    let logger: Logger

    func run() async throws {
        do {
            try await withTaskCancellationHandler {
                try await serve()
            } onCancel: {
                connections.closeAll()
            }
        } catch let error where error is IOError || error is SocketAddressError {
            throw HostError(error, listeningOn: ServiceAddress(host: settings.host, port: settings.port))
        }
    }

    private func serve() async throws {
        async let _ = channel.tls?.announceExpiry()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                async let worked: Void = channel.runWorkers()
                async let served: Void? = inProcess?.run()
                do {
                    defer { inProcess?.stop() }
                    try await server.run()
                }
                await served
                // A handler can outlive its connection.
                channel.workers.stop()
                await worked
            }
            group.addTask {
                do {
                    try await gracefulShutdown()
                    try await Task.sleep(for: settings.drainTimeout)
                } catch { return }
                logger.warning(
                    "closing the connections that did not end in time",
                    metadata: [
                        "connections": .stringConvertible(connections.count),
                        "after": "\(DurationText.rounded(settings.drainTimeout))",
                    ])
                connections.closeAll()
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }
}

extension HostError {
    init(_ error: any Error, listeningOn address: ServiceAddress) {
        cause = error
        message =
            switch (error as? IOError)?.errnoCode {
            case EADDRINUSE: "\(address) is in use by another program: choose another port"
            case EACCES: "no permission to listen on \(address): choose a port above 1023"
            default: "cannot listen on \(address): \(ErrorText.reason(error))"
            }
    }
}
