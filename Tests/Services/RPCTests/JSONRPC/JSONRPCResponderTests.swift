import ApusPrimitives
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

/// Invalid requests, and the cases that the specification leaves open.
@Suite struct JSONRPCResponderTests {
    struct Point: Codable, Equatable, Sendable {
        var x: Int
        var y: Int?
        var label: String?
    }

    enum Geometry {
        static let move = RPCMethod<Point, Point>("Geometry.Move", .safe)
        static let half = RPCMethod<Int, Int>("Geometry.Half", .safe)
        static let fail = RPCMethod<Int, NoContent>("Geometry.Fail")
    }

    struct Surprise: Error {}

    static let service = RPCService("Geometry") { service in
        service.on(Geometry.move) { Point(x: $0.x + 1, y: $0.y, label: $0.label) }
        service.on(Geometry.half) { $0 / 2 }
        service.on(Geometry.fail) { status in
            if status == 0 { throw Surprise() }
            throw Problem(status: status, detail: "No.", extensions: ["limit": 3])
        }
    }

    private func response(_ request: String) async throws -> String {
        try #require(await JSONRPCResponder([Self.service]).text(answering: request))
    }

    /// Returns the error in the response to a call.
    private func error(_ request: String) async throws -> (code: Int, problem: Problem, id: JSONValue) {
        struct Answer: Decodable {
            let error: JSONRPCError.Received
            let id: JSONValue
        }
        let answer = try JSONCoding.decode(Answer.self, from: Array(try await response(request).utf8))
        return (answer.error.code, answer.error.problem, answer.id)
    }

    @Test(arguments: [
        "1", "0", "-7", "1.50", "1e2", "123456789012345678901234567890", #""a""#, #""""#, #""\u00e9\n\"""#, "null",
    ])
    func `an id comes back exactly as it was`(id: String) async throws {
        let answer = try await response(#"{"id": \#(id) ,"method":"Geometry.Half","jsonrpc":"2.0","params":[8]}"#)
        #expect(answer == #"{"jsonrpc":"2.0","result":4,"id":\#(id)}"#)
    }

    @Test func `parameters come by name or by position`() async throws {
        for params in [#"{"x":1,"label":"a"}"#, #"[1,null,"a"]"#, #"{"label":"a","x":1,"y":null}"#] {
            let answer = try await response(#"{"jsonrpc":"2.0","method":"Move","params":\#(params),"id":1}"#)
            #expect(answer == #"{"jsonrpc":"2.0","result":{"label":"a","x":2},"id":1}"#)
        }
    }

    @Test func `omitted parameters are empty`() async {
        let responder = JSONRPCResponder([SpecificationService.service])
        let sum = await responder.text(answering: #"{"jsonrpc":"2.0","method":"sum","id":1}"#)
        #expect(sum == #"{"jsonrpc":"2.0","result":0,"id":1}"#)
        let difference = await responder.text(answering: #"{"jsonrpc":"2.0","method":"subtract","id":1}"#)
        #expect(difference?.contains(#""field":"minuend""#) == true)
    }

    @Test(arguments: [
        (#"{"y":1}"#, "x"), (#"{"x":"1"}"#, "x"), (#"{"x":1.5}"#, "x"), (#"{"x":1,"z":2}"#, "z"), ("[]", "x"),
        (#"[1,"2"]"#, "y"), ("[1,2,null,4]", "params[3]"), ("{}", "x"),
    ])
    func `wrong parameters name the field`(params: String, field: String) async throws {
        let error = try await error(#"{"jsonrpc":"2.0","method":"Geometry.Move","params":\#(params),"id":"a"}"#)
        #expect(error.code == -32602)
        #expect(error.problem.status == 422)
        #expect(error.problem.extensions["field"] == .string(field))
        #expect(error.id == "a")
    }

    @Test(arguments: [
        ("Geometry.Half", #"["x"]"#, "params[0]"), ("Geometry.Half", "[9223372036854775808]", "params[0]"),
        ("Geometry.Half", "[1,2]", "params"), ("Example.sum", #"[1,"2"]"#, "params[1]"),
        ("Example.sum", #"{"a":1}"#, "params"),
    ])
    func `a wrong value without a name is named by its position`(
        method: String, params: String, field: String
    ) async throws {
        let responder = JSONRPCResponder([Self.service, SpecificationService.service])
        let request = #"{"jsonrpc":"2.0","method":"\#(method)","params":\#(params),"id":1}"#
        let answer = try #require(await responder.text(answering: request))
        #expect(answer.contains(#""code":-32602,"#))
        #expect(answer.contains(#""field":"\#(field)""#), "\(answer)")
    }

    @Test(arguments: [
        #"{"jsonrpc":"1.0","method":"Half","params":[8],"id":7}"#, #"{"method":"Half","params":[8],"id":7}"#,
        #"{"jsonrpc":2.0,"method":"Half","params":[8],"id":7}"#,
        #"{"jsonrpc":"2.0","method":"Half","params":8,"id":7}"#,
        #"{"jsonrpc":"2.0","method":"Half","params":null,"id":7}"#,
    ])
    func `an invalid request says why, and keeps its id`(request: String) async throws {
        let error = try await error(request)
        #expect(error.code == -32600)
        #expect(error.problem.detail?.contains("must be") == true)
        #expect(error.id == 7)
    }

    @Test func `invalid ids, duplicate members and deep nesting are rejected`() async throws {
        let deep = String(repeating: "[", count: 100) + String(repeating: "]", count: 100)
        for request in [
            #"{"jsonrpc":"2.0","method":"Half","params":[8],"id":[7]}"#,
            #"{"jsonrpc":"2.0","method":"Half","params":[8],"id":true}"#,
            #"{"jsonrpc":"2.0","method":"Half","method":"Fail","params":[8],"id":7}"#,
            #"{"jsonrpc":"2.0","method":"Half","params":\#(deep),"id":7}"#,
        ] {
            let error = try await error(request)
            #expect(error.code == -32600)
            #expect(error.problem.detail != nil)
            #expect(error.id == .null)
        }
    }

    @Test(arguments: [400, 404, 409, 422, 429, 500, 503, 504])
    func `a problem comes out as it went in`(status: Int) async throws {
        let error = try await error(#"{"jsonrpc":"2.0","method":"Fail","params":[\#(status)],"id":1}"#)
        #expect(error.code == [422: -32602, 500: -32603][status] ?? status)
        #expect(error.problem == Problem(status: status, detail: "No.", extensions: ["limit": 3]))
    }

    @Test func `an internal error reveals nothing`() async throws {
        let error = try await error(#"{"jsonrpc":"2.0","method":"Fail","params":[0],"id":1}"#)
        #expect(error.code == -32603)
        #expect(error.problem == .internalError())
    }

    @Test func `a code without a problem becomes one`() {
        for (code, status) in [(-32700, 400), (-32601, 501), (-32602, 422), (-32603, 500), (-32000, 500), (7, 500)] {
            let problem = JSONRPCError.Received(code: code, message: "Why", data: "more").problem
            #expect(problem.status == status)
            #expect(problem.detail == "Why")
            #expect(problem.extensions == ["code": .integer(Int64(code)), "data": "more"])
        }
    }

    @Test func `a batch has limits on its size and concurrency`() async throws {
        let underWay = Locked((now: 0, most: 0))
        let slow = RPCService("Slow") { service in
            service.on(RPCMethod<Int, Int>("Slow.Echo")) { value in
                underWay.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1)) }
                for _ in 0..<10 { await Task.yield() }
                underWay.withLock { $0.now -= 1 }
                return value
            }
        }
        func batch(_ count: Int) -> String {
            let calls = (0..<count).map { #"{"jsonrpc":"2.0","method":"Echo","params":[\#($0)],"id":\#($0)}"# }
            return "[" + calls.joined(separator: ",") + "]"
        }
        let responder = JSONRPCResponder([slow])
        let answer = try #require(await responder.text(answering: batch(JSONRPCResponder.maxBatch)))
        let expected = (0..<JSONRPCResponder.maxBatch).map { #"{"jsonrpc":"2.0","result":\#($0),"id":\#($0)}"# }
        #expect(answer == "[" + expected.joined(separator: ",") + "]")
        #expect(underWay.withLock { $0.most } <= JSONRPCResponder.maxConcurrent)
        let rejected = try #require(await responder.text(answering: batch(JSONRPCResponder.maxBatch + 1)))
        #expect(rejected.hasPrefix(#"{"jsonrpc":"2.0","error":{"code":-32600,"#))
    }

    /// Changes, removes, duplicates or mixes bytes of the examples. Each response must be JSON with a version.
    @Test(arguments: Search.seeds(8, of: 1...4_000))
    func `damaged requests get a response`(seed: UInt64) async throws {
        struct Answer: Decodable {
            let jsonrpc: String
        }
        let responder = JSONRPCResponder([SpecificationService.service, Self.service])
        var random = SeededRandom(seed: seed)
        for _ in 0..<250 {
            let request = JSONDamage.bytes(JSONRPCSpecificationTests.examples.map(\.request), using: &random)
            let answer = await responder.answer(to: request) { error, _ in error as? Problem ?? .internalError() }
            guard let answer else { continue }
            let text = Array(answer.readableBytesView)
            let answers =
                text.first == UInt8(ascii: "[")
                ? try JSONCoding.decode([Answer].self, from: text) : [try JSONCoding.decode(Answer.self, from: text)]
            #expect(answers.allSatisfy { $0.jsonrpc == "2.0" }, "\(String(decoding: request, as: UTF8.self))")
        }
    }
}
