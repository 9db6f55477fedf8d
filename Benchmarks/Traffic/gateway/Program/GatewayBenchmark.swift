import ApusCoordination
import ApusGateway
import ApusHTTP
import ApusHosting
import ApusObservability
import Hummingbird
import Logging

/// Apus's side of Benchmarks/Traffic/gateway/run.py: a `ServiceHost` that says hello, or a `Gateway`. Both keep their metrics.
@main
enum GatewayBenchmark {
    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count >= 3, let port = Int(words[1]) else {
            return print("usage: gateway-benchmark PORT UPSTREAM_PORT|hello [PEM_FILE]")
        }
        let tls = words.dropFirst(3).first.map { ServerTLS(chainFile: $0, keyFile: $0) }
        if let upstream = Int(words[2]) { return try await proxy(port: port, upstream: upstream, tls: tls) }
        var settings = HostSettings()
        settings.port = port
        settings.tls = tls
        settings.requestsOnEventLoop = true
        settings.maxConnections = 20_000
        try await ServiceHost("hello", settings: settings) { $0.get("/") { _, _ in "Hello" } }.run()
    }

    private static func proxy(port: Int, upstream: Int, tls: ServerTLS?) async throws {
        let logger = Logger(label: "gateway")
        let store = EmbeddedStore()
        let registry = ServiceRegistry(store: store, logger: logger)
        let directory = ServiceDirectory(store: store, logger: logger)
        var listener = GatewayListener(name: "bench", port: port)
        listener.tls = tls
        var settings = GatewaySettings()
        settings.listeners = [listener]
        settings.maxConnections = 20_000
        settings.maxIdlePerInstance = 256
        let gateway = Gateway(
            routes: [GatewayRoute(.prefix("/"), to: "origin")], directory: directory, settings: settings,
            metrics: PrometheusRegistry(), logger: logger)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await store.run() }
            group.addTask { try await registry.run() }
            group.addTask { try await directory.run() }
            try await registry.register(ServiceInstance(service: "origin", id: "1", host: "127.0.0.1", port: upstream))
            try await gateway.run()
        }
    }
}
