import ApusCoordination
import ApusHosting
import ApusRPC
import Hummingbird
import TestSupport
import Testing

/// Statuses and headers of methods, over real connections.
@Suite(.timeLimit(.minutes(1))) struct ReplyHostTests {
    private struct Wish: Codable {
        var text: String
        var tags: [Int]?
        var version: String?
    }

    private static let echo = RPCMethod<Wish, Reply<[String]>>(
        "Wishes.Echo", rest: "POST /wishes", status: .created, .seeOther,
        headers: ["If-Match": "version", "X-Tags": "tags"])
    private static let read = RPCMethod<String, Reply<String>>("Wishes.Read", .safe, rest: "GET /wishes")
    private static let accept = RPCMethod<NoContent, Reply<NoContent>>("Wishes.Accept", status: .accepted)

    private static let service = RPCService("Wishes") { service in
        service.on(echo) { wish in
            if wish.text == "away" { return .redirect(to: "/elsewhere") }
            var reply = Reply([wish.text, wish.version ?? "none", "\(wish.tags ?? [])"])
            reply.setCookie("a", "1")
            reply.removeCookie("b")
            return reply
        }
        service.on(read) { text in
            Reply(
                text,
                headers: [
                    "ETag": #""a,b""#, "Location": "/\(text)", "X-Text": text, "Content-Length": "1",
                    "Transfer-Encoding": "chunked", "X\r\nEvil": "1",
                ])
        }
        service.on(accept) { _ in Reply(headers: ["Location": "/jobs/1"]) }
    }

    @Test func `every protocol carries header members and the whole reply`() async throws {
        try await HostBench.run("wishes", rpc: [Self.service], changing: { $0.rpcPort = 0 }) { bench in
            try await eventually { !bench.directory.instances(of: "wishes").isEmpty }
            let client = ServiceClient(directory: bench.directory, logger: .silent)
            for wire in RPCWire.allCases {
                let wish = Wish(text: "x", tags: [1, 2], version: #""é""#)
                let reply = try await client.call(Self.echo, wish, of: "wishes", by: wire)
                #expect(reply.status == .created, "\(wire)")
                #expect(reply.body == ["x", #""é""#, "[1, 2]"], "\(wire)")
                #expect(reply.values(ofHeader: "set-cookie").map { $0.prefix(3) } == ["a=1", "b=;"], "\(wire)")

                let redirect = try await client.call(Self.echo, Wish(text: "away"), of: "wishes", by: wire)
                #expect(redirect.status == .seeOther, "\(wire)")
                #expect(redirect[header: "location"] == "/elsewhere", "\(wire)")
                #expect(redirect.body == nil, "\(wire)")
                #expect(try await client.call(Self.accept, of: "wishes", by: wire).status == .accepted, "\(wire)")
            }
            let problem = try await #require(throws: Problem.self) {
                try await client.call(Self.echo, Wish(text: "x", version: "1\r\nEvil: 1"), of: "wishes")
            }
            #expect(problem.status == 400)
        }
    }

    @Test func `no header can split or corrupt a response`() async throws {
        try await HostBench.run(rpc: [Self.service]) { bench in
            let response = try await bench.get("/wishes?value=%5C%C3%A9%0D%0AEvil:%201")
            #expect(response.bodyText == #""\\é\r\nEvil: 1""#)
            #expect(response.header("x-text") == #"\%C3%A9%0D%0AEvil: 1"#)
            #expect(response.header("location") == "/%5C%C3%A9%0D%0AEvil:%201")
            #expect(response.header("evil") == nil)
            #expect(response.header("transfer-encoding") == nil)
        }
    }

    @Test func `a known entity tag gets 304`() async throws {
        try await HostBench.run(rpc: [Self.service]) { bench in
            for (known, status) in [(#""a,b""#, 304), (#""x", W/"a,b""#, 304), ("*", 304), (#""a", "b""#, 200)] {
                let response = try await bench.get("/wishes?value=x", headers: "If-None-Match: \(known)\r\n")
                #expect(response.status == status, "\(known)")
                #expect(response.header("etag") == #""a,b""#)
                #expect(response.body.isEmpty == (status == 304))
            }
        }
    }
}
