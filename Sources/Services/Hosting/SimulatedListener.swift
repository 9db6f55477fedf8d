package import ApusChannels
package import ApusRPC
package import Hummingbird
import Logging
package import NIOCore
import ServiceLifecycle

/// A `ServiceHost` in a simulation: its HTTP handler and its RPC server, which share one simulated port.
package struct SimulatedHost: Sendable {
    package let id: String
    package let frames: FrameServer
    /// Handles an HTTP request. The channel only provides the address of the client.
    package let respond: @Sendable (Request, any NIOCore.Channel) async -> Response
}

/// A simulated network, which gives each `ServiceHost` a port number and serves it without real sockets.
package protocol SimulatedListener: AnyObject, Sendable {
    /// Starts serving `host` on a new simulated port of the current process, and returns the port number.
    func open(_ host: SimulatedHost) -> Int
    func close(port: Int)
}

extension ServiceHost {
    /// Returns a function that handles HTTP requests without a socket. The channel only provides the client's address.
    package func responder(on time: TimeSource = .continuous)
        -> @Sendable (Request, any NIOCore.Channel) async -> Response
    {
        let requestMetrics: RequestMetrics = RequestMetrics(origin: origin, registry: metrics.registry)
        let responder: ServiceResponder = ServiceResponder(self, metrics: requestMetrics, time: time)
        return { [logger, settings] request, channel in
            await responder.respond(
                to: request, responder.arrival(of: request.head),
                from: ApplicationRequestContextSource(channel: channel, logger: logger),
                control: ConnectionControl(maxBodyBytes: settings.maxBodyBytes), peer: nil)
        }
    }
}

struct SimulatedPort: Service {
    let host: ServiceHost
    let listener: any SimulatedListener

    func run() async throws {
        let logger: Logger = host.logger
        let metrics: RequestMetrics = RequestMetrics(origin: host.origin, registry: host.metrics.registry)
        let frames: FrameServer = FrameServer(host.services(by: "frames", metrics: metrics), logger: logger)
        let served: SimulatedHost = SimulatedHost(id: host.id, frames: frames, respond: host.responder())
        let address: ServiceAddress = ServiceAddress(host: "127.0.0.1", port: listener.open(served))
        defer { listener.close(port: address.port) }
        host.address.send(address)
        host.rpcAddress.send(address)
        try await gracefulShutdown()
    }
}
