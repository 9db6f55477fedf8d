import ApusTesting
import Foundation
import HTTPTypes
import TestSupport
import Testing

/// A member that a method knows is understood or rejected, wherever and however it was sent.
struct SentMemberTests {
    struct Planner: App {
        static let components: [any Component.Type] = [Chores.self]
        static let servesJSONRPC = true
    }

    /// A missing member means all chores.
    struct Selection: Codable {
        var ids: [Int]?
        var tags: [String]?
        var ownerID: UUID?
        var filter: [String: Int]?
    }

    /// Its schema cannot be inferred, because it rejects empty values.
    struct Signed: Codable {
        let author: String
        let tags: [String]?

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: CodingKeys.self)
            author = try members.decode(String.self, forKey: .author)
            guard !author.isEmpty else { throw Problem.unprocessable("The author is empty.") }
            tags = try members.decodeIfPresent([String].self, forKey: .tags)
        }
    }

    struct Chores: Component {
        static let list = RPCMethod<Selection, Selection>("Chores.List", .safe, rest: "GET /chores")
        static let remove = RPCMethod<Selection, Selection>("Chores.Remove", rest: "DELETE /chores")
        static let archive = RPCMethod<Selection, Selection>("Chores.Archive", rest: "DELETE /archive")
        static let close = RPCMethod<Selection, Selection>("Chores.Close", rest: "POST /close")
        static let removeOne = RPCMethod<Int, Int>("Chores.RemoveOne", rest: "DELETE /chores/{id}")
        static let removeMany = RPCMethod<[Int], [Int]>("Chores.RemoveMany", rest: "DELETE /many")
        static let double = RPCMethod<Int, Int>("Chores.Double", rest: "POST /double")
        static let sign = RPCMethod<Signed, Signed>("Chores.Sign", rest: "POST /signed")
        static let findSigned = RPCMethod<Signed, Signed>("Chores.FindSigned", .safe, rest: "GET /signed")

        static func build(_ app: ComponentContext) {
            for method in [list, remove, archive, close] { app.expose(method, to: .anyone) { $0 } }
            for method in [removeOne, double] { app.expose(method, to: .anyone) { $0 } }
            for method in [sign, findSigned] { app.expose(method, to: .anyone) { $0 } }
            app.expose(removeMany, to: .anyone) { $0 }
            app.configure(archive, ignoresUnknownMembers: true)
            app.router.post("/strict") { request, context in
                try await Response.json(request.decodeStrictly(as: Selection.self, context: context))
            }
            app.router.post("/optional") { request, context in
                try await Response.json(request.decodeIfPresent(as: Selection.self, context: context) ?? Selection())
            }
            app.router.get("/code") { request, _ in try request.queryCode("status") ?? "all" }
            app.router.get("/form") { request, _ in try request.queryCode("status", ignoresEmpty: true) ?? "all" }
            app.router.get("/number") { request, _ in String(try request.queryNumber("owner", in: 1...9) ?? 0) }
        }
    }

    private func send(_ line: String, _ body: String, to app: TestApp) async throws -> TestResponse {
        let parts = line.split(separator: " ").map(String.init)
        let method = try #require(HTTPRequest.Method(parts[0]))
        return try await app.request(method, parts[1], body: body.isEmpty ? nil : body)
    }

    @Test func `the usual spellings of a list are understood, and a member may be repeated`() async throws {
        let accepted = [
            ("DELETE /chores?ids[]=1&ids[]=2", "", #"{"ids":[1,2]}"#),
            ("DELETE /chores?ids%5B%5D=1", "", #"{"ids":[1]}"#),
            ("GET /chores?ids[0]=7&ids[1]=8&tags[0]=a", "", #"{"ids":[7,8],"tags":["a"]}"#),
            ("DELETE /chores?ids[]&tags[]", "", #"{"ids":[],"tags":[]}"#),
            ("DELETE /chores?tags[]=", "", #"{"tags":[""]}"#),
            ("GET /chores?ids=&other=", "", #"{"ids":[]}"#),
            ("GET /chores?ids=1&id=2&ref[a]=1", "", #"{"ids":[1]}"#),
            ("DELETE /chores?ids=1&ids=2", #"{"ids": [1, 2], "tags": null}"#, #"{"ids":[1,2]}"#),
            ("DELETE /chores?ids=1&utm_source=mail&_=1", "{}", #"{"ids":[1]}"#),
            ("DELETE /archive?ids=1&new=1", "", #"{"ids":[1]}"#),
            ("POST /close?ids=1&ref=mail", #"{"ids":[1]}"#, #"{"ids":[1]}"#),
            ("DELETE /chores/5?id=5&ref=mail", #"{"id":5,"done":true}"#, "5"),
            ("DELETE /many?value[]=1", "", "[1]"),
            ("POST /signed?ref=mail", #"{"author":"a"}"#, #"{"author":"a"}"#),
            ("GET /signed?author=a&tags[]=b", "", #"{"author":"a","tags":["b"]}"#),
            ("POST /strict?ids=1&ref=mail", #"{"ids":[1]}"#, #"{"ids":[1]}"#),
            ("GET /form?status=", "", "all"),
            ("POST /optional?ref=mail", "", "{}"), ("GET /code?status=a&statuses[]=b", "", "a"),
        ]
        try await Planner.test { app in
            for (line, body, expected) in accepted {
                let text = try await send(line, body, to: app).text
                #expect(text == expected, "\(line) \(body)")
            }
        }
    }

    @Test func `a member that would be dropped is rejected`() async throws {
        let ids = #"{"ids":[1]}"#
        let rejected = [
            ("DELETE /chores", ids), ("GET /chores", ids), ("DELETE /archive", ids), ("DELETE /chores?ids=2", ids),
            ("DELETE /chores", "[1]"), ("DELETE /chores", "ids=1"), ("DELETE /chores", #"{"data":\#(ids)}"#),
            ("POST /close?ids=1", ""), ("POST /close?ids[]=1", "{}"), ("POST /close?ids=2", ids),
            ("POST /close?filter[x]=1", ""), ("POST /close?ownerID=", ""), ("POST /close?id=1", ""),
            ("GET /chores?filter[x]=", ""), ("GET /chores?filter.x=1", ""), ("GET /chores?ownerID[ne]=1", ""),
            ("GET /chores?ids[1]=1", ""), ("GET /chores?ids[0][a]=1", ""), ("GET /chores?ids[0]=1&ids[0]=2", ""),
            ("GET /chores?IDs=1", ""), ("GET /chores?owner_id=1", ""), ("GET /chores?tag[]=a", ""),
            ("DELETE /chores?ids=", ""), ("DELETE /chores?ids", ""), ("DELETE /chores?ownerID=", ""),
            ("GET /chores?ownerID=", ""), ("GET /chores?ownerID", ""), ("GET /chores?filter=", ""),
            ("GET /chores?ids=1&ownerID=&ownerID=", ""), ("GET /code?status=", ""), ("GET /number?owner=", ""),
            ("DELETE /chores?filter=", ""), ("DELETE /chores?status=done", ""),
            ("DELETE /chores/5?id=6", ""), ("DELETE /chores/5", #"{"id":6}"#), ("DELETE /chores/5", "6"),
            ("DELETE /many", "[1]"), ("POST /double?value=1", "2"), ("POST /signed?tags=b", #"{"author":"a"}"#),
            ("POST /strict?ids=1", "{}"), ("POST /strict?ids=2", ids), ("POST /optional?ids[]=1", ""),
            ("GET /code?status[]=a", ""), ("GET /code", #"{"status":"a"}"#),
        ]
        try await Planner.test { app in
            for (line, body) in rejected {
                let response = try await send(line, body, to: app)
                #expect(response.status == 422, "\(line) \(body): \(response.text)")
            }
            let form: HTTPFields = [.contentType: "application/x-www-form-urlencoded"]
            #expect(try await app.request(.delete, "/chores", headers: form, body: "ids=1").status == 422)
            let call = #"{"jsonrpc":"2.0","id":1,"method":"Chores.Remove","param":{"ids":[1]}}"#
            #expect(try await send("POST /rpc", call, to: app).text.contains("-32600"))
        }
    }

    @Test(arguments: [false, true])
    func `a body that the route does not take is rejected at a real port`(isPartitioned: Bool) async throws {
        try await runGallery(isPartitioned: isPartitioned) { port throws in
            #expect(try await port.send("GET /photos/7", #"{"limit":1}"#).status == 422)
            let chunks = "b\r\n{\"limit\":1}\r\n0\r\n\r\n"
            #expect(try await port.send("GET /photos/7", chunks, headers: ["Transfer-Encoding: chunked"]).status == 422)
            #expect(try await port.send("PUT /photos/7?limit=1", "{}").status == 422)
        }
    }
}
