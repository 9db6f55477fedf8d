import Foundation
import NIOCore
import Testing

@testable import ApusRPC

/// A client and a server of net/rpc without a network between them.
@Suite struct NetRPCStateTests {
    /// Returns the server's output for these bytes, when it responds to one call at a time.
    private static func responses(_ server: inout NetRPCServerState, to bytes: ByteBuffer) async -> ByteBuffer {
        server.receive(bytes)
        await server.serve()
        return server.takeOutput() ?? ByteBuffer()
    }

    private static func talk(_ request: String) async -> (answer: String, server: NetRPCServerState) {
        var server = NetRPCServerState(settings: NetRPCSettings())
        let answer = await responses(&server, to: ByteBuffer(string: request))
        return (String(decoding: answer.readableBytesView, as: UTF8.self), server)
    }

    @Test(arguments: [NetRPCClient.Codec.gob, .json], [nil, NetRPCConnect.path])
    func `responses are matched to their calls`(codec: NetRPCClient.Codec, path: String?) async throws {
        var client = NetRPCClientState(codec, path: path, maxBytes: 1 << 20)
        var server = NetRPCServerState(settings: NetRPCSettings())
        func encode(_ value: some Encodable) throws -> ByteBuffer {
            codec == .gob ? try NetRPCGobPayload.encode(value) : try NetRPCJSONPayload.encode(value)
        }
        let calls = [
            client.call("Arith.Multiply", try encode(GoSide.Factors(a: 6, b: 7))),
            client.call("Arith.Divide", try encode(GoSide.Factors(a: 6, b: 0))),
            client.call("Arith.Nope", try encode(GoSide.Factors(a: 6, b: 0))),
            client.call("Arith.Echo", try encode(GoSide.Everything.full)),
        ]
        var results: [UInt64: Result<any RPCPayload, NetRPCError>] = [:]
        while let output = client.takeOutput() {
            // Byte by byte, as a network may bring them.
            for byte in output.readableBytesView {
                try client.receive(await Self.responses(&server, to: ByteBuffer(bytes: [byte])))
            }
            while let (sequence, result) = try client.next() { results[sequence] = result }
        }
        #expect(results.count == 4)
        #expect(try results[calls[0]]?.get().decode(Int.self) == 42)
        #expect(throws: NetRPCError("divide by zero")) { try results[calls[1]]?.get() }
        #expect(throws: NetRPCError("rpc: can't find method Arith.Nope")) { try results[calls[2]]?.get() }
        #expect(try results[calls[3]]?.get().decode(GoSide.Everything.self) == .full)
    }

    @Test func `JSON echoes any id, and takes the names of Go and of Swift`() async {
        #expect(
            await Self.talk(#"{"method":"Arith.Multiply","params":[{"A":6,"b":7}],"id":{"x":[1,"}"]}}"#).answer
                == #"{"id":{"x":[1,"}"]},"result":42,"error":null}"# + "\n")
        #expect(
            await Self.talk(#" {"id":"\"","params":[{"a":6,"b":"7"}],"method":"Arith.Multiply"}"#).answer
                == #"{"id":"\"","result":null,"error":"\"b\" must be a whole number."}"# + "\n")
    }

    private struct Lists: Codable, Equatable, Sendable {
        struct Inner: Codable, Equatable, Sendable { var names: [String], when: Date?, count: Int }

        var numbers: [Int]
        var inner: [Inner]
        var table: [String: Inner]
        var other: Inner
        var text: String?
    }

    private static func decode<Value: Decodable>(_ text: String) throws -> Value {
        try NetRPCJSONPayload(json: try #require(JSONFragment(checking: text))).decode(Value.self)
    }

    @Test func `fields that Go writes as null or omits are zero`() throws {
        func decode(_ text: String) throws -> Lists { try Self.decode(text) }
        let inner = Lists.Inner(names: [], when: nil, count: 0)
        #expect(
            try decode(#"{"Numbers":null,"Inner":[{"Names":null,"Count":2},null],"Table":null,"Text":null}"#)
                == Lists(numbers: [], inner: [.init(names: [], when: nil, count: 2), inner], table: [:], other: inner))
        #expect(
            try decode(#"{"Table":{"Key":{"Names":["x"],"Count":1}}}"#).table == [
                "Key": .init(names: ["x"], when: nil, count: 1)
            ])
        let problem = #expect(throws: Problem.self) { try decode(#"{"Numbers":null,"Inner":[{"Count":"2"}]}"#) }
        #expect(problem?.extensions["field"] == "inner[0].count")
    }

    private struct User: Codable, Equatable { var id: Int, userID: String, ratio: Double, since: Date? }

    @Test func `names are found as Go finds them`() throws {
        let text = #"{"ID":7,"UserId":"a","Ratio":-0,"Since":"2023-11-14T22:13:20.5Z","More":[1]}"#
        let user = User(id: 7, userID: "a", ratio: 0, since: Date(timeIntervalSince1970: 1_700_000_000.5))
        #expect(try Self.decode(text) == user)
        #expect(try Self.decode(#"{"a":1,"A":2,"\u003c":3}"#) == ["a": 1, "A": 2, "<": 3])
        #expect(try Self.decode("null") == [Int]())
        #expect(try Self.decode(#"{"a":[1,"b"],"b":{"c":null}}"#) == ["a": [1, "b"], "b": ["c": nil]] as JSONValue)
    }

    @Test func `an invalid request gets an error, and the next one is read`() async {
        let answer = await Self.talk(
            #"{"method":"Arith.Multiply","id":1}{"a" "b"}{"method":"Nope.Nope","params":[1],"id":3}"#
        ).answer
        let lines = answer.split(separator: "\n")
        #expect(lines.count == 3)
        #expect(lines[0] == #"{"id":1,"result":null,"error":"jsonrpc: request body missing params"}"#)
        #expect(lines[1].hasPrefix(#"{"id":null,"result":null,"error":"rpc: server cannot decode request: "#))
        #expect(lines[2] == #"{"id":3,"result":null,"error":"rpc: can't find service Nope.Nope"}"#)
    }

    @Test func `HTTP requests get the same responses as from Go`() async {
        #expect(await Self.talk("CONNECT /_goRPC_ HTTP/1.0\n\n").answer == "HTTP/1.0 200 Connected to Go RPC\n\n")
        for (request, answer) in [
            ("GET /_goRPC_ HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.0 405 "),
            ("CONNECT /x HTTP/1.1\r\n\r\n", "HTTP/1.0 404 "),
            ("HELLO\n\n", "HTTP/1.0 400 "), ("GET /" + String(repeating: "a", count: 9000), "HTTP/1.0 431 "),
        ] {
            let (text, server) = await Self.talk(request)
            #expect(text.hasPrefix(answer) && server.isOver)
        }
    }

    @Test func `input in an unknown protocol ends the connection`() async {
        for text in [".", "}", "[1]", "\"x\"", "1 2"] {
            let (answer, server) = await Self.talk(text + "    ")
            #expect(answer == "" && server.isOver && server.failure != nil)
        }
    }

    @Test func `a message that is too long ends the connection`() {
        var settings = NetRPCSettings()
        settings.maxMessageBytes = 1000
        let long = String(repeating: "x", count: 1001)
        for bytes in [Array("{\"method\":\"\(long)".utf8), [0xFE, 0x03, 0xE9, 0x7F]] {
            var server = NetRPCServerState(settings: settings)
            server.receive(ByteBuffer(bytes: bytes))
            let call = server.next()
            #expect(call == nil && server.isOver && server.failure?.contains("1000") == true)
        }
    }

    @Test func `no more calls begin than the limit allows`() throws {
        var settings = NetRPCSettings()
        settings.maxCalls = 2
        var server = NetRPCServerState(settings: settings)
        server.receive(ByteBuffer(string: String(repeating: #"{"method":"A.B","params":[1],"id":1}"#, count: 3)))
        let calls = [server.next(), server.next(), server.next()]
        #expect(calls[1] != nil && calls[2] == nil && !server.takesCalls)
        server.respond(try #require(calls[0]).ticket, .success(ByteBuffer(string: "1")))
        let others = [server.next(), server.next()]
        #expect(others[0] != nil && others[1] == nil)
    }

    @Test func `unread responses become errors`() throws {
        var settings = NetRPCSettings()
        settings.maxHeldBytes = 1000
        var server = NetRPCServerState(settings: settings)
        server.receive(ByteBuffer(string: String(repeating: #"{"method":"A.B","params":[1],"id":1}"#, count: 100)))
        let long = ByteBuffer(string: "\"" + String(repeating: "x", count: 900) + "\"")
        while let call = server.next() { server.respond(call.ticket, .success(long)) }
        #expect((2000..<20_000).contains(server.heldBytes))
    }
}
