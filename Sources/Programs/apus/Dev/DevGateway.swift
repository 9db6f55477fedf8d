import ApusApp
import ApusCluster
import ApusGateway
import ApusObservability
import ApusTraffic
import NIOCore

/// The gateway of `apus dev`, which keeps its port while the processes behind it are replaced.
struct DevGateway: Sendable {
    let server: Gateway
    private let settings: GatewaySettings

    init(port: Int, logger: Logger) {
        var settings: GatewaySettings = .passingAll
        settings.listeners = [GatewayListener(name: GatewayPolicy.listener, host: DevPlatform.host, port: port)]
        var waiting = TrafficRoute(name: "/")
        waiting.answer = .fixed(status: 503, body: Array("The application has not started yet.\n".utf8))
        self.settings = settings
        server = Gateway(
            policy: GatewayPolicy([(RequestMatch(), waiting)]), directory: nil, settings: settings,
            metrics: ApusObservability.current, logger: logger)
    }

    var url: String {
        get async throws { DevPlatform.url(port: try await server.boundAddress.port ?? 0) }
    }

    /// Sends each route to its process. A single process also gets all other requests, such as `/rpc`.
    func route(to processes: [DevRun.Member], of app: AppDescription) async throws {
        var settings: GatewaySettings = settings
        // The application checks the origin itself.
        settings.allowedOrigins = ["*"]
        let upstreams = processes.map { process in
            let endpoint = UpstreamCluster.Endpoint(host: DevPlatform.host, port: process.port)
            return (process.routes, UpstreamCluster(name: process.name, source: .fixed([endpoint])))
        }
        let policy = try GatewayPolicy(forwarding: upstreams, passesAll: processes.count == 1)
        try await server.update(policy: policy, settings: settings)
    }
}
