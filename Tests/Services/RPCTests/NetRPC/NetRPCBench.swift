import ApusPrimitives
import NIOCore
import TestSupport

@testable import ApusRPC

/// A server of net/rpc on a port of its own, for one test.
enum NetRPCBench {
    static func withServer(
        _ services: [RPCService] = [GoSide.arith], settings: NetRPCSettings = NetRPCSettings(),
        _ body: (_ port: Int) async throws -> Void
    ) async throws {
        let port = Locked<Int?>(nil)
        let server = NetRPCServer(services, settings: settings)
        let running = Task {
            try await server.run(port: 0) { address in port.withLock { $0 = address.port } }
        }
        defer { running.cancel() }
        try await eventually { port.withLock { $0 } != nil }
        try await body(port.withLock { $0 }!)
        running.cancel()
        try await running.value
    }

    static func withClient(
        _ services: [RPCService] = [GoSide.arith], codec: NetRPCClient.Codec = .gob,
        changing change: (inout NetRPCSettings) -> Void = { _ in },
        _ body: (NetRPCClient) async throws -> Void
    ) async throws {
        var settings = NetRPCSettings()
        change(&settings)
        try await withServer(services, settings: settings) { port in
            let client = try await NetRPCClient.connect(host: "127.0.0.1", port: port, codec: codec, settings: settings)
            try await body(client)
            await client.close()
        }
    }
}
