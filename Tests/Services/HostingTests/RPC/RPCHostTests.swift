import ApusCoordination
import ApusHosting
import ApusRPC
import Hummingbird
import TestSupport
import Testing

/// A host of declared services: REST, JSON-RPC and their description beside routes of the router.
@Suite struct RPCHostTests {
    @Test func `a method has a REST route`() async throws {
        try await HostBench.run(rpc: [arith]) { bench in
            let product = try await bench.post("/Arith/Multiply", #"{"a":6,"b":7}"#)
            #expect(product.status == 200)
            #expect(product.header("content-type") == "application/json")
            #expect(product.bodyText == "42")
            #expect(try await bench.get("/divide/17?b=5").bodyText == #"{"quotient":3,"remainder":2}"#)
            let done = try await bench.ask(HostBench.text("DELETE", "/memory"))
            #expect(done.status == 204)
            #expect(done.body.isEmpty)
        }
    }

    @Test func `errors are problems`() async throws {
        try await HostBench.run(rpc: [arith]) { bench in
            #expect(try await bench.get("/divide/1?b=0").problem(409).detail == "Division by zero.")
            #expect(try await bench.get("/divide/1?b=x").problem(422).extensions["field"] == "b")
            #expect(try await bench.post("/Arith/Multiply", #"{"a":6}"#).problem(422).extensions["field"] == "b")
            _ = try await bench.post("/Arith/Multiply", "a=6", type: "text/plain").problem(415)
            _ = try await bench.get("/Arith/Multiply").problem(405)
        }
    }

    @Test func `JSON-RPC is at its own path`() async throws {
        try await HostBench.run(rpc: [arith]) { bench in
            let call = #"{"jsonrpc":"2.0","method":"Arith.Multiply","params":[6,7],"id":1}"#
            let answer = try await bench.post("/rpc", call)
            #expect(answer.status == 200)
            #expect(answer.header("content-type") == "application/json")
            #expect(answer.bodyText == #"{"jsonrpc":"2.0","result":42,"id":1}"#)
            let notification = try await bench.post(
                "/rpc", #"{"jsonrpc":"2.0","method":"Arith.Multiply","params":[6,7]}"#)
            #expect(notification.status == 204)
            #expect(try await bench.post("/rpc", call, type: "application/json-rpc").bodyText == answer.bodyText)
            _ = try await bench.post("/rpc", call, type: "text/plain").problem(415)
            #expect(try await bench.post("/rpc", "{").bodyText.contains("-32700"))
        }
    }

    private struct Guard: RouterMiddleware {
        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            guard request.headers[.authorization] != nil else { throw Problem.unauthorized("Who are you?") }
            return try await next(request, context)
        }
    }

    @Test func `the router's middleware also applies to methods`() async throws {
        try await HostBench.run(
            rpc: [arith],
            routes: { router in
                router.add(middleware: Guard())
                router.get("/hello") { _, _ in "hello" }
            }
        ) { bench in
            for path in ["/hello", "/divide/17?b=5", "/openapi.json"] {
                _ = try await bench.get(path).problem(401)
                #expect(try await bench.get(path, headers: "Authorization: me\r\n").status == 200)
            }
            _ = try await bench.post("/rpc", "[]").problem(401)
        }
    }

    @Test(arguments: [RPCWire.rest, .jsonRPC])
    func `a client calls the declaration`(wire: RPCWire) async throws {
        try await HostBench.run("arith", rpc: [arith]) { bench in
            let client = ServiceClient(directory: bench.directory, logger: .silent)
            try await eventually { !bench.directory.instances(of: "arith").isEmpty }
            #expect(try await client.call(Arith.multiply, Factors(a: 6, b: 7), of: "arith", by: wire) == 42)
            let quotient = try await client.call(Arith.divide, Factors(a: 17, b: 5), of: "arith", by: wire)
            #expect(quotient == Quotient(quotient: 3, remainder: 2))
            #expect(try await client.call(Arith.clear, of: "arith", by: wire) == NoContent())
            let problem = try await #require(throws: Problem.self) {
                try await client.call(Arith.divide, Factors(a: 1, b: 0), of: "arith", by: wire)
            }
            #expect(problem.status == 409)
            #expect(problem.detail == "Division by zero.")
        }
    }
}
