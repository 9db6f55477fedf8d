import NIOCore
import Testing

@testable import ApusRPC

/// Section 7 of the JSON-RPC 2.0 specification: what is sent, and what comes back, word for word.
@Suite struct JSONRPCSpecificationTests {
    struct Example: Sendable, CustomTestStringConvertible {
        let name: String
        let request: String
        var response: String?

        var testDescription: String { name }
    }

    static let examples = [
        Example(
            name: "positional parameters",
            request: #"{"jsonrpc": "2.0", "method": "subtract", "params": [42, 23], "id": 1}"#,
            response: #"{"jsonrpc": "2.0", "result": 19, "id": 1}"#),
        Example(
            name: "positional parameters, the other way round",
            request: #"{"jsonrpc": "2.0", "method": "subtract", "params": [23, 42], "id": 2}"#,
            response: #"{"jsonrpc": "2.0", "result": -19, "id": 2}"#),
        Example(
            name: "named parameters",
            request:
                #"{"jsonrpc": "2.0", "method": "subtract", "params": {"subtrahend": 23, "minuend": 42}, "id": 3}"#,
            response: #"{"jsonrpc": "2.0", "result": 19, "id": 3}"#),
        Example(
            name: "named parameters in another order",
            request:
                #"{"jsonrpc": "2.0", "method": "subtract", "params": {"minuend": 42, "subtrahend": 23}, "id": 4}"#,
            response: #"{"jsonrpc": "2.0", "result": 19, "id": 4}"#),
        Example(
            name: "a notification", request: #"{"jsonrpc": "2.0", "method": "update", "params": [1,2,3,4,5]}"#),
        Example(name: "a notification of no method", request: #"{"jsonrpc": "2.0", "method": "foobar"}"#),
        Example(
            name: "a method that does not exist", request: #"{"jsonrpc": "2.0", "method": "foobar", "id": "1"}"#,
            response: #"{"jsonrpc": "2.0", "error": {"code": -32601, "message": "Method not found"}, "id": "1"}"#),
        Example(
            name: "invalid JSON", request: #"{"jsonrpc": "2.0", "method": "foobar, "params": "bar", "baz]"#,
            response: #"{"jsonrpc": "2.0", "error": {"code": -32700, "message": "Parse error"}, "id": null}"#),
        Example(
            name: "an invalid request", request: #"{"jsonrpc": "2.0", "method": 1, "params": "bar"}"#,
            response: #"{"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null}"#),
        Example(
            name: "a batch of invalid JSON",
            request: """
                [
                  {"jsonrpc": "2.0", "method": "sum", "params": [1,2,4], "id": "1"},
                  {"jsonrpc": "2.0", "method"
                ]
                """,
            response: #"{"jsonrpc": "2.0", "error": {"code": -32700, "message": "Parse error"}, "id": null}"#),
        Example(
            name: "an empty batch", request: "[]",
            response: #"{"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null}"#),
        Example(
            name: "a batch that is invalid, but not empty", request: "[1]",
            response: #"[{"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null}]"#),
        Example(
            name: "a batch of three that are invalid", request: "[1,2,3]",
            response: """
                [
                  {"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null},
                  {"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null},
                  {"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null}
                ]
                """),
        Example(
            name: "a batch",
            request: """
                [
                    {"jsonrpc": "2.0", "method": "sum", "params": [1,2,4], "id": "1"},
                    {"jsonrpc": "2.0", "method": "notify_hello", "params": [7]},
                    {"jsonrpc": "2.0", "method": "subtract", "params": [42,23], "id": "2"},
                    {"foo": "boo"},
                    {"jsonrpc": "2.0", "method": "foo.get", "params": {"name": "myself"}, "id": "5"},
                    {"jsonrpc": "2.0", "method": "get_data", "id": "9"}
                ]
                """,
            response: """
                [
                    {"jsonrpc": "2.0", "result": 7, "id": "1"},
                    {"jsonrpc": "2.0", "result": 19, "id": "2"},
                    {"jsonrpc": "2.0", "error": {"code": -32600, "message": "Invalid Request"}, "id": null},
                    {"jsonrpc": "2.0", "error": {"code": -32601, "message": "Method not found"}, "id": "5"},
                    {"jsonrpc": "2.0", "result": ["hello", 5], "id": "9"}
                ]
                """),
        Example(
            name: "a batch of notifications",
            request: """
                [
                    {"jsonrpc": "2.0", "method": "notify_sum", "params": [1,2,4]},
                    {"jsonrpc": "2.0", "method": "notify_hello", "params": [7]}
                ]
                """),
    ]

    @Test(arguments: examples)
    func `the examples of the specification`(example: Example) async {
        let answer = await JSONRPCResponder([SpecificationService.service]).text(answering: example.request)
        #expect(answer == example.response.map(Self.compact))
    }

    /// Without the blanks between tokens.
    private static func compact(_ text: String) -> String {
        var isInString = false
        return text.filter { character in
            if character == "\"" { isInString.toggle() }
            return isInString || !character.isWhitespace
        }
    }
}

extension JSONRPCResponder {
    func text(answering request: String) async -> String? {
        let answer = await answer(to: Array(request.utf8)) { error, _ in error as? Problem ?? .internalError() }
        return answer.map { String(decoding: $0.readableBytesView, as: UTF8.self) }
    }
}
