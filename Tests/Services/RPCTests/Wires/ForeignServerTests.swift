import ApusCoordination
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

/// One declaration calls servers in Go and Python by each protocol that they support.
@Suite(.tags(.system), .timeLimit(.minutes(6))) struct ForeignServerTests {
    private let factors = RPCPage.Factors(a: -6, b: 7)

    private func call(_ ports: [Int], by wires: [RPCWire]) async throws {
        let metadata = [
            "port.rest": ports[0], "port.json-rpc": ports[0], "port.grpc": ports[1], "port.net-rpc": ports[2],
        ]
        let instance = ServiceInstance(
            service: "api", id: "foreign", host: "127.0.0.1", port: ports[0], metadata: metadata.mapValues { "\($0)" })
        try await ClientBench.run(others: [instance]) { bench in
            for wire in wires {
                let product = try await bench.client.call(RPCPage.Arith.multiply, factors, of: "api", by: wire)
                #expect(product == -42, "\(wire)")
            }
        }
    }

    @Test func `a server in Go`() async throws {
        let program = try ForeignProgram.go(
            "Services/Peers/RPC/gowires", environment: ["GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS="])
        try await ForeignProgram([program]).serving(ports: 3) {
            try await call($0, by: [.rest, .jsonRPC, .grpc, .netRPC])
        }
    }

    @Test func `a server in Python`() async throws {
        let path = ForeignProgram.tests.appending(path: "Services/Peers/RPC/python/wires.py").path
        try await ForeignProgram(["python3", path]).serving(ports: 3) { ports in
            try await call(ports, by: [.rest, .jsonRPC, .grpc])
            let client = try await NetRPCClient.connect(host: "127.0.0.1", port: ports[2], codec: .json)
            #expect(try await client.call(RPCPage.Arith.multiply, factors) == -42)
            await client.close()
        }
    }
}
