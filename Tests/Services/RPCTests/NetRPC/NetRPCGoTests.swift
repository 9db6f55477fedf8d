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
        let lines = try await GoProgram.run(["decode"], input: "\(full.hexDigits)\n\(empty.hexDigits)\n")
        #expect(lines.count == 2 && lines[0].hasSuffix("} true") && lines[1].hasSuffix("} false"))
        #expect(lines.last?.contains("\"Time\":\"0001-01-01T00:00:00Z\"") == true)
    }

    private struct Drawing: Codable { var shape: GoInterface, shapes: [GoInterface] }

    @Test func `Go decodes our interface values`() async throws {
        GoInterface.register(GoSide.Circle.self, as: "main.Circle")
        let circle = GoInterface(GoSide.Circle(radius: 2))
        let cases: [(type: String, value: any Encodable, expected: String)] = [
            ("any", circle, "main.Circle{Radius:2}"),
            ("any", GoInterface("x"), #""x""#),
            ("any", GoInterface([1, 2]), "[]int{1, 2}"),
            ("any", GoInterface(nil), "<nil>"),
            (
                "[]any", [circle, GoInterface(nil), GoInterface(7)],
                "[]interface {}{main.Circle{Radius:2}, interface {}(nil), 7}"
            ),
            (
                "Drawing", Drawing(shape: circle, shapes: [GoInterface(true)]),
                "main.Drawing{Shape:main.Circle{Radius:2}, Shapes:[]interface {}{true}}"
            ),
        ]
        let program = try ForeignProgram.go(
            "Services/Peers/RPC/gobinterfaces", environment: ["GOFLAGS=", "GOTOOLCHAIN=local"])
        let input = try cases.map { "\($0.type) \(try GobSamples.stream($0.value).hexDigits)\n" }.joined()
        let output = try await ForeignProgram([program]).run(input: input)
        #expect(output.split(separator: "\n").map(String.init) == cases.map(\.expected))
    }
}
