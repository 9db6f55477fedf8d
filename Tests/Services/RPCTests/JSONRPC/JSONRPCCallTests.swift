import ApusPrimitives
import TestSupport
import Testing

@testable import ApusRPC

/// The client's side of JSON-RPC: its requests, and how it handles the responses in the specification's examples.
@Suite struct JSONRPCCallTests {
    private func result<Value: Decodable>(_ answer: String, status: Int = 200, as type: Value.Type) throws -> Value {
        let response = ServiceResponse(status: status, headers: [], body: Array(answer.utf8), instance: "1")
        let unwrapped = try JSONRPCCall.unwrapped(response)
        if let problem = unwrapped.problem { throw problem }
        return try unwrapped.decode()
    }

    @Test func `a call is a valid JSON-RPC request`() async throws {
        let responder = JSONRPCResponder([SpecificationService.service])
        func text(_ method: String, _ input: some Encodable) throws -> String {
            let signature = RPCSignature("Example.\(method)", .safe, .none, rest: nil)
            let request = try JSONRPCCall.request(signature, input)
            #expect((request.method, request.path) == ("POST", "/rpc"))
            return String(decoding: request.body ?? [], as: UTF8.self)
        }
        let difference = try text("subtract", SpecificationService.Difference(minuend: 42, subtrahend: 23))
        #expect(
            difference
                == #"{"id":1,"jsonrpc":"2.0","method":"Example.subtract","params":{"minuend":42,"subtrahend":23}}"#)
        #expect(try result(try #require(await responder.text(answering: difference)), as: Int.self) == 19)
        let sum = try text("sum", [1, 2, 4])
        #expect(try result(try #require(await responder.text(answering: sum)), as: Int.self) == 7)
        #expect(try text("half", 8).hasSuffix(#""params":[8]}"#))
        // One parameter, whatever it is.
        #expect(try text("half", ["a": 1] as JSONValue).hasSuffix(#""params":[{"a":1}]}"#))
    }

    @Test(arguments: [
        ("a method that does not exist", 501, "Method not found"), ("invalid JSON", 400, "Parse error"),
        ("an invalid request", 400, "Invalid Request"),
    ])
    func `errors of the examples are problems`(name: String, status: Int, detail: String) throws {
        let answer = try #require(JSONRPCSpecificationTests.examples.first { $0.name == name }?.response)
        let problem = try #require(throws: Problem.self) { try result(answer, as: Int.self) }
        #expect(problem.status == status)
        #expect(problem.detail == detail)
    }

    @Test(arguments: [
        "", "{", "[]", "19", #"{"jsonrpc":"2.0","id":1}"#, #"{"jsonrpc":"2.0","id":2,"result":19}"#,
        #"{"jsonrpc":"2.0","id":1,"error":7}"#, #"{"jsonrpc":"2.0","id":1,"result":"19"}"#,
    ])
    func `an invalid response is the server's fault`(answer: String) throws {
        let problem = try #require(throws: Problem.self) { try result(answer, as: Int.self) }
        #expect(problem.status == 502)
    }

    @Test func `an HTTP error status is kept`() throws {
        let problem = try #require(throws: Problem.self) { try result("busy", status: 503, as: Int.self) }
        #expect(problem.status == 503)
    }

    @Test func `the retry delay comes with the problem`() throws {
        let busy = JSONRPCError(.tooManyRequests("Later.", retryAfter: .seconds(3)))
        let answer = String(decoding: busy.response(to: .null), as: UTF8.self)
        let problem = try #require(throws: Problem.self) { try result(answer, as: Int.self) }
        #expect(problem.retryAfter == .seconds(3))
    }

    @Test(arguments: Search.seeds(4, of: 1...4_000))
    func `damaged responses do no harm`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let texts = JSONRPCSpecificationTests.examples.compactMap(\.response)
        for _ in 0..<250 {
            let answer = String(decoding: JSONDamage.bytes(texts, using: &random), as: UTF8.self)
            do { _ = try result(answer, as: JSONValue.self) } catch is Problem {}
        }
    }
}
