import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusRPC

/// Go's own client calls our server, ours calls Go's server.
@Suite(.tags(.system)) struct NetRPCGoTests {
    @Test(arguments: [("gob", "tcp"), ("gob", "http"), ("json", "tcp")])
    func `a Go client calls our service`(codec: String, transport: String) async throws {
        try await NetRPCBench.withServer { port in
            let lines = try await GoProgram.run(["client", "127.0.0.1:\(port)", codec, transport])
            #expect(
                lines == [
                    "multiply 42 <nil>", "divide {3 2} <nil>", "by zero: divide by zero",
                    "no method: rpc: can't find method Arith.Nope", "no service: rpc: can't find service Nope.Nope",
                    "wrong type: \"a\" must be a whole number.", "echo true <nil>", "together 1000",
                ])
        }
    }

    @Test func `our client calls a Go service`() async throws {
        try await GoProgram.withServer { ports in
            for (port, codec, path) in [
                (ports[0], NetRPCClient.Codec.gob, nil), (ports[1], .json, nil),
                (ports[2], .gob, NetRPCClient.defaultPath),
            ] {
                let client = try await NetRPCClient.connect(host: "127.0.0.1", port: port, codec: codec, path: path)
                #expect(try await client.call(GoSide.multiply, .init(a: 6, b: 7)) == 42)
                // Go skips the field that carries a token.
                #expect(
                    try await Caller.withToken("t") { try await client.call(GoSide.multiply, .init(a: 2, b: 3)) } == 6)
                #expect(try await client.call(GoSide.divide, .init(a: 17, b: 5)) == .init(quo: 3, rem: 2))
                #expect(try await client.call(GoSide.echo, .full) == .full)
                await #expect(throws: Problem(status: 500, detail: "divide by zero")) {
                    try await client.call(GoSide.divide, .init(a: 1, b: 0))
                }
                await #expect(throws: Problem.notFound("rpc: can't find method Arith.Nope")) {
                    try await client.call(RPCMethod<Int, Int>("Arith.Nope"), 1)
                }
                await client.close()
            }
        }
    }

    @Test func `Go decodes our gob`() async throws {
        let full = try GobSamples.stream(GoSide.Everything.full)
        let empty = try GobSamples.stream(GoSide.Everything())
        func hexadecimal(_ bytes: [UInt8]) -> String {
            bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        }
        let lines = try await GoProgram.run(["decode"], input: hexadecimal(full) + "\n" + hexadecimal(empty) + "\n")
        #expect(lines.count == 2 && lines[0].hasSuffix("} true") && lines[1].hasSuffix("} false"))
        #expect(lines.last?.contains("\"Time\":\"0001-01-01T00:00:00Z\"") == true)
    }
}
