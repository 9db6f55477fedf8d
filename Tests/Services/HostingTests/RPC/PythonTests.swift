import ApusCoordination
import ApusHosting
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

/// PyPI's jsonrpcclient, jsonrpcserver and openapi-spec-validator, as `scripts/prepare test` installs them.
@Suite(.tags(.system)) struct PythonTests {
    private static func program(_ arguments: String...) -> ForeignProgram {
        let path = ForeignProgram.tests.appending(path: "Services/Peers/RPC/python/jsonrpc_peer.py").path
        return ForeignProgram(["timeout", "60", "python3", path] + arguments)
    }

    @Test func `jsonrpcclient calls ours, over HTTP and TCP`() async throws {
        let server = JSONRPCServer([arith], logger: .silent)
        try await HostBench.run(services: [server], rpc: [arith]) { bench in
            let port = try await server.boundAddress.port
            #expect(try await Self.program("client", "\(bench.port)", "\(port)").run() == "passed\n")
        }
    }

    @Test func `the description is valid OpenAPI`() async throws {
        try await HostBench.run(rpc: [arith]) { bench in
            let output = try await Self.program("openapi", "\(bench.port)").run()
            #expect(output == "passed\n")
        }
    }

    @Test func `our client calls jsonrpcserver`() async throws {
        try await Self.program("server").serving { ports in try await Self.callServer(at: ports[0]) }
    }

    private static func callServer(at port: Int) async throws {
        try await HostBench.run { bench in
            let registry = ServiceRegistry(store: bench.store, logger: .silent)
            try await registry.register(
                ServiceInstance(service: "python", id: "python-1", host: "127.0.0.1", port: port))
            try await eventually { !bench.directory.instances(of: "python").isEmpty }
            let client = ServiceClient(directory: bench.directory, logger: .silent)
            func divide(_ a: Int, _ b: Int) async throws -> Quotient {
                try await client.call(Arith.divide, Factors(a: a, b: b), of: "python", by: .jsonRPC)
            }
            #expect(try await divide(17, 5) == Quotient(quotient: 3, remainder: 2))
            let rejected = try await #require(throws: Problem.self) { try await divide(1, 0) }
            #expect((rejected.status, rejected.detail) == (409, "Division by zero"))
            let negative = try await #require(throws: Problem.self) { try await divide(-1, 1) }
            #expect((negative.status, negative.extensions["data"]) == (422, "a is negative"))
            let unknown = try await #require(throws: Problem.self) {
                try await client.call(Arith.clear, of: "python", by: .jsonRPC)
            }
            #expect(unknown.status == 501)
        }
    }
}
