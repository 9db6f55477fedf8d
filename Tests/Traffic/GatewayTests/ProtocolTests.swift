import ApusObservability
import ApusPrimitives
import TestSupport
import Testing

@testable import ApusGateway

/// Tests the requirements of HTTP for every intermediary, whichever version its peers speak.
@Suite struct ProtocolTests {
    @Test func oldClientsAreServed() async throws {
        let server = try await ScriptedServer.start { request in
            request.path == "/api/chunked"
                ? .raw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n") : .ok("abc")
        }
        try await Harness.run(servers: [server]) { harness in
            let once = try await harness.connect()
            try await once.send("GET /api HTTP/1.0\r\n\r\n")
            #expect(try await once.response().bodyText == "abc")
            try await once.waitUntilClosed()
            #expect(server.requests[0].header("host") == "127.0.0.1:\(server.port)")
            #expect(server.requests[0].line == "GET /api HTTP/1.1")
            let kept = try await harness.connect()
            for _ in 0..<2 {
                try await kept.send("GET /api HTTP/1.0\r\nConnection: keep-alive\r\nHost: a\r\n\r\n")
                let response = try await kept.response()
                #expect(response.header("connection") == "keep-alive")
            }
            try await kept.send("GET /api/chunked HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
            try await kept.waitUntilClosed()
            let last = try await kept.response()
            #expect(last.bodyText == "abc")
            #expect(last.header("transfer-encoding") == nil)
            #expect(last.header("connection") == "close")
        }
    }

    /// `curl --http2` and Java's client offer this upgrade with each request.
    @Test(arguments: [
        ("GET", "", ""), ("POST", "Content-Length: 3\r\n", "abc"),
        ("POST", "Transfer-Encoding: chunked\r\n", "3\r\nabc\r\n0\r\n\r\n"),
    ])
    func anUpgradeIsIgnoredAndTheConnectionGoesOn(method: String, length: String, body: String) async throws {
        let server = try await ScriptedServer.start { .ok("plain \($0.bodyText)") }
        try await Harness.run(servers: [server]) { harness in
            let connection = try await harness.connect()
            let request =
                "\(method) /api HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"
                + "HTTP2-Settings: AAMAAABkAAQ\r\n\(length)\r\n\(body)"
            for text in [request, request + request] { try await connection.send(text) }
            for _ in 0..<3 {
                let response = try await connection.response()
                #expect(response.bodyText == (body.isEmpty ? "plain " : "plain abc"))
                #expect(response.header("connection") == nil)
            }
            for request in server.requests {
                #expect(request.header("upgrade") == nil)
                #expect(request.header("http2-settings") == nil)
            }
            await connection.close()
        }
    }

    @Test func `every response has a Date header`() async throws {
        let date = "Sun, 06 Nov 1994 08:49:37 GMT"
        let server = try await ScriptedServer.start { request in
            .ok("", headers: request.path.hasSuffix("dated") ? "DATE: \(date)\r\n" : "Connection: date\r\nDate: x\r\n")
        }
        try await Harness.run(servers: [server]) { harness in
            #expect(
                try await harness.get("/api/dated").headers.filter { $0.name.lowercased() == "date" }.map(\.value) == [
                    date
                ])
            for request in ["GET /api", "GET /nothing", "GET /livez", "GET /metrics", "OPTIONS *", "GARBAGE"] {
                let before = HTTPDate.now
                let response = try await harness.ask("\(request) HTTP/1.1\r\nHost: a\r\n\r\n")
                let dates = response.headers.filter { $0.name.lowercased() == "date" }.map(\.value)
                let stamp = try #require(dates.first.flatMap { HTTPDate($0, now: before.unixSeconds) })
                #expect(dates.count == 1 && stamp >= before && stamp <= HTTPDate.now, "\(request)")
            }
        }
    }

    @Test func `an OPTIONS request obeys Max-Forwards`() async throws {
        let server = try await ScriptedServer.start { _ in .ok("reached") }
        let only = GatewayRoute(.exact("/api/only"), to: "api", methods: ["GET"])
        try await Harness.run(routes: [GatewayRoute(.prefix("/api"), to: "api"), only], servers: [server]) { harness in
            func options(_ path: String, _ forwards: Int) async throws -> RawResponse {
                try await harness.ask("OPTIONS \(path) HTTP/1.1\r\nHost: a\r\nMax-Forwards: \(forwards)\r\n\r\n")
            }
            let answer = try await options("/api", 0)
            #expect(answer.status == 204)
            #expect(answer.header("allow") == "DELETE, GET, HEAD, OPTIONS, PATCH, POST, PUT")
            #expect(try await options("/nothing", 0).status == 404)
            #expect(server.requests.isEmpty)
            #expect(try await options("/api", 1).bodyText == "reached")
            #expect(server.requests.map { $0.all("max-forwards") } == [["0"]])
        }
    }

    @Test func `an old service keeps its connection if it asks for keep-alive`() async throws {
        let server = try await ScriptedServer.start { request in
            switch request.path {
            case "/api/kept": .raw("HTTP/1.0 200 OK\r\nConnection: Keep-Alive\r\nContent-Length: 1\r\n\r\nx")
            case "/api/both": .raw("HTTP/1.0 200 OK\r\nConnection: close, keep-alive\r\nContent-Length: 1\r\n\r\nx")
            case "/api/end": .raw("HTTP/1.0 200 OK\r\nConnection: keep-alive\r\n\r\nx", then: .close)
            default: .raw("HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\nx")
            }
        }
        try await Harness.run(servers: [server]) { harness in
            for (path, connections) in [("kept", 1), ("kept", 1), ("plain", 1), ("both", 2), ("end", 3), ("kept", 4)] {
                let response = try await harness.get("/api/\(path)")
                #expect(response.bodyText == "x")
                #expect(response.header("via") == "1.0 apus")
                #expect(server.accepted == connections, "\(path)")
            }
        }
    }
}
