import ApusRPC
import Hummingbird
import NIOCore
import TestSupport
import Testing

@testable import ApusHosting

@Suite struct ServiceRouteTableTests {
    private struct Failure: Codable { let code: Int }

    private static let table: ServiceRouteTable = {
        let routes = RouteDeclarations(HostSettings())
        let lines = [
            "GET /", "GET /users/me", "GET /users/{id}", "PUT /users/:name", "GET /users/me/photos/all",
            "GET /users/{id}/photos", "GET /img/{name}.jpg", "GET /img/thumb.{type}", "GET /img/*.png", "GET /img/*",
            "GET /files/**", "GET /tree/**/leaf/{name}", "GET /grüße", "HEAD /own", "GET /own", "POST /form",
        ]
        for line in lines {
            let words = line.split(separator: " ").map(String.init)
            routes.on(RouterPath(words[1]), method: HTTPRequest.Method(words[0])!) { _, _ in "" }
        }
        return routes.table()
    }()

    @Test(arguments: [
        ("GET /", "/"), ("GET /?a=/users/me", "/"), ("GET /users/me", "/users/me"), ("GET //users//me/", "/users/me"),
        ("GET /users/7?x=1", "/users/{id} id=7"), ("PUT /users/7", "/users/{name} name=7"),
        ("HEAD /users/7", "/users/{id} id=7"), ("GET http://demo/users/7", "/users/{id} id=7"),
        ("GET /users/me/photos", "/users/{id}/photos id=me"), ("GET /%75sers/a%2Fb%2541", "/users/{id} id=a/b%41"),
        ("GET /users/..", "/users/{id} id=.."), ("GET /img/cat.jpg", "/img/{name}.jpg name=cat"),
        ("GET /img/thumb.gif", "/img/thumb.{type} type=gif"), ("GET /img/cat.png", "/img/*.png"),
        ("GET /img/cat", "/img/*"), ("GET /files/a/b%2Fc/%C3%A4", "/files/** :**:=a/b%2Fc/ä"),
        ("GET /tree/a/b/leaf/c", "/tree/**/leaf/{name} :**:=a/b name=c"), ("GET /gr%C3%BC%C3%9Fe", "/grüße"),
        ("GET /gru%CC%88%C3%9Fe", "/grüße"),
    ])
    func `a request gets the most specific route, with decoded parameters`(line: String, expected: String) throws {
        let match = try Self.match(line)
        let words = [match.route.pattern ?? "none"] + match.parameters.map { "\($0.key)=\($0.value)" }
        #expect(words.joined(separator: " ") == expected)
    }

    @Test(arguments: [
        ("GET /users", []), ("GET /files", []), ("GET /tree/a/b", []), ("GET /Users/me", []), ("GET /form", ["POST"]),
        ("DELETE /users/7", ["GET", "HEAD", "PUT"]), ("PUT /users/me", ["GET", "HEAD"]), ("PUT /own", ["GET", "HEAD"]),
    ])
    func `a request without a route learns the methods of its path`(line: String, allowed: [String]) throws {
        let match = try Self.match(line)
        #expect(match.route.pattern == nil)
        #expect(match.allowedMethods == allowed)
    }

    @Test(arguments: [false, true])
    func `every error has the host's format`(hasCORSMiddleware: Bool) async throws {
        let service = RPCService("Test") { $0.on(RPCMethod<Int, Int>("Test.Echo", rest: "POST /echo")) { $0 } }
        try await HostBench.run(
            rpc: [service],
            changing: { settings in
                settings.errorFormat = .json { Failure(code: $0.status) }
                settings.maxBodyBytes = 100
                settings.authenticate = { _ in throw Problem.unauthorized("No.") }
            },
            routes: { router in
                if hasCORSMiddleware { router.add(middleware: CORSMiddleware(allowOrigin: .all)) }
                router.get("/teapot") { _, _ -> String in throw HTTPError(.init(code: 418), message: "Tea.") }
                router.get("/empty") { _, _ in HTTPResponse.Status.gone }
                router.get("/bug") { _, _ -> String in throw ChannelError.eof }
            }
        ) { bench in
            let origin = "Origin: http://demo\r\nSec-Fetch-Site: same-origin\r\n"
            let responses = [
                400: try await bench.ask("GET / HTTP/1.1\r\nHost: a b\r\n\r\n"),
                401: try await bench.get("/empty", headers: "Authorization: Bearer wrong\r\n"),
                404: try await bench.get("/nothing", headers: origin),
                405: try await bench.get("/echo", headers: origin), 410: try await bench.get("/empty", headers: origin),
                413: try await bench.post("/echo", String(repeating: " ", count: 101)),
                418: try await bench.get("/teapot", headers: origin), 422: try await bench.post("/echo", "true"),
                500: try await bench.get("/bug", headers: origin),
            ]
            for (status, response) in responses {
                #expect(response.status == status)
                #expect(response.bodyText == #"{"code":\#(status)}"#)
                #expect(response.header("content-type") == "application/json")
            }
            #expect(responses[405]?.header("allow") == "POST")
        }
    }

    private static func match(_ line: String) throws -> RouteMatch {
        let words = line.split(separator: " ").map(String.init)
        return table.match(try #require(HTTPRequest.Method(words[0])), words[1])
    }
}
