import ApusCoordination
import ApusPrimitives
import ApusRPC
import TestSupport
import TestTiers
import Testing

/// A `ServiceClient` that uses gRPC and net/rpc to call instances whose metadata lists no protocols.
@Suite(.timeLimit(.minutes(1))) struct WireClientTests {
    private static func instance(_ id: String, _ port: Int) -> ServiceInstance {
        ServiceInstance(service: "api", id: id, host: "127.0.0.1", port: port)
    }

    /// Makes 20 calls while one instance is down. Even unsafe methods are retried, because nothing was sent.
    private static func call<Input: Sendable, Output: Equatable>(
        _ method: RPCMethod<Input, Output>, _ input: Input, by wire: RPCWire, at port: Int, expecting output: Output
    ) async throws {
        let dead = try await freePorts(1)[0]
        try await ClientBench.run(others: [instance("live", port), instance("dead", dead)]) { bench in
            for _ in 0..<20 {
                let answer = try await bench.client.call(method, input, of: "api", by: wire)
                #expect(answer == output)
            }
        }
    }

    @Test func `an instance that cannot be reached by gRPC is skipped`() async throws {
        try await GRPCNumbers.serving { port in
            try await Self.call(GRPCNumbers.divide, .init(a: 42, b: 6), by: .grpc, at: port, expecting: 7)
        }
    }

    @Test func `an instance that cannot be reached by net-rpc is skipped`() async throws {
        let divide = RPCMethod<GoSide.Factors, GoSide.Quotient>("Arith.Divide")
        try await NetRPCBench.withServer { port in
            try await Self.call(
                divide, .init(a: 17, b: 5), by: .netRPC, at: port, expecting: GoSide.Quotient(quo: 3, rem: 2))
        }
    }

    @Test func `a connection that the server has closed is opened again`() async throws {
        let port = try await freePorts(1)[0]
        try await ClientBench.run(others: [Self.instance("one", port)]) { bench in
            for _ in 0..<3 {
                let isListening = Locked(false)
                let server = Task {
                    try await NetRPCServer([GoSide.arith]).run(port: port) { _ in isListening.withLock { $0 = true } }
                }
                try await eventually { isListening.withLock { $0 } }
                let product = try await bench.client.call(
                    GoSide.multiply, .init(a: 6, b: 7), of: "api", by: .netRPC)
                #expect(product == 42)
                server.cancel()
                try await server.value
            }
        }
    }

    @Test(.tags(.system)) func `a client calls a service in Go by its name`() async throws {
        try await GoProgram.withServer { ports in
            try await ClientBench.run(others: [Self.instance("go", ports[0])]) { bench in
                // Errors have no kind in net/rpc, so that they open no breaker.
                for _ in 0..<30 {
                    let problem = try await #require(throws: Problem.self) {
                        try await bench.client.call(GoSide.divide, .init(a: 1, b: 0), of: "api", by: .netRPC)
                    }
                    #expect((problem.status, problem.detail) == (500, "divide by zero"))
                }
                let quotient = try await bench.client.call(
                    GoSide.divide, .init(a: 17, b: 5), of: "api", by: .netRPC)
                #expect(quotient == .init(quo: 3, rem: 2))
            }
        }
    }
}
