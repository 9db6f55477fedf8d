import ApusConfig
import ApusCoordination
import NIOCore
import NIOPosix
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

/// Uses a clock that stands still, so that nothing expires however slow the machine is.
@Suite(.tags(.system)) struct NacosSDKTests {
    @Test(.tags(.prove)) func `the current SDK registers, finds, publishes and listens over gRPC`() async throws {
        let (port, folder) = try await (portWithFreePartner(), TemporaryDirectory())
        defer { withExtendedLifetime(folder) {} }
        try await DialectBench.run(time: ManualTime(), configure: { ($0.port, $0.servesNacosGRPC) = (port, true) }) {
            bench in
            let native = ServiceInstance(service: "order", id: "swift-1", host: "127.0.0.1", port: 8080, weight: 50)
            try await ServiceRegistry(store: bench.store, logger: DialectBench.logger).register(native)
            try await PythonPeer(packages: "nacos").run("nacos_client.py", "\(port)", bench.protectTeam(), folder.path)
            let history = try await bench.admin.history(of: bench.path("team/order/default/app.yaml"))
            #expect(history.map { "\($0.author) \($0.action)" } == ["ada gray", "ada publish"])
        }
    }

    @Test func `an older SDK does the same over HTTP`() async throws {
        try await DialectBench.run(time: ManualTime()) { try await $0.runConfigClient("nacos") }
    }

    /// Returns a free port whose gRPC port is also free. Reserves the gRPC port as `freePorts` does, by binding it for
    /// UDP.
    private func portWithFreePartner() async throws -> Int {
        let loops = MultiThreadedEventLoopGroup.singleton
        while true {
            let port = try await freePorts(1)[0]
            let partner = try SocketAddress(ipAddress: "127.0.0.1", port: port + NacosGRPCServer.portOffset)
            guard port <= 31_000, (try? await DatagramBootstrap(group: loops).bind(to: partner).get()) != nil,
                let listener = try? await ServerBootstrap(group: loops).bind(to: partner).get()
            else { continue }
            try await listener.close()
            return port
        }
    }
}
