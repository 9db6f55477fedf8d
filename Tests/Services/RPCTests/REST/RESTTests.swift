import ApusPrimitives
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

/// REST requests, written by hand and by our client.
@Suite struct RESTTests {
    private static let methods = RESTMethod.all(of: [Catalog.service, Catalog.notes, filters])
    private static let filters = RPCService("Filters") {
        $0.on(RPCMethod<Filter, Filter>("Filters.Echo", rest: "GET /filters/{id}")) { $0 }
    }

    private struct Filter: Codable {
        let id: String
        let text: String?
        let page: Int?
        let order: Catalog.Order?
    }

    /// Handles a request as a host does: finds the route, and extracts the path parameters.
    private func response(_ method: String, _ target: String, _ body: [UInt8] = []) async throws -> [UInt8]? {
        let parts = target.unicodeScalars.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
            .map(String.init)
        let segments = parts[0].split(separator: "/").map { $0.removingPercentEncoding ?? "" }
        for candidate in Self.methods where candidate.method == method {
            let route = candidate.route.segments
            guard route.count == segments.count else { continue }
            var path: [String] = []
            let fits = zip(route, segments).allSatisfy { part, segment in
                if case .text(let text) = part { return text == segment }
                path.append(segment)
                return true
            }
            guard fits else { continue }
            let query = parts.count > 1 ? parts[1] : ""
            let json = try await candidate.answer(path: path, query: query, headers: [], body: ByteBuffer(bytes: body))
            return candidate.handler.output == NoContent.self ? nil : Array(json.readableBytesView)
        }
        throw Problem.notFound("no route for \(method) \(target)")
    }

    private func ask<Result: Decodable>(
        _ method: String, _ target: String, _ body: String = "", as type: Result.Type = Result.self
    ) async throws -> Result {
        try JSONCoding.decode(from: try #require(await response(method, target, Array(body.utf8))))
    }

    @Test func `path and query parameters are converted to their types`() async throws {
        let search: Catalog.Search = try await ask(
            "GET",
            "/shops/7/products?text=12&page=3&inStock=true&least=1.5e1&order=price&tags=a&tags=b%26&sizes=1&sizes=2"
                + "&range=%7B%22least%22%3A1%7D&since=2026-01-02T03%3A04%3A05Z")
        #expect(
            search
                == Catalog.Search(
                    shop: "7", text: "12", page: 3, inStock: true, least: 15, order: .price, tags: ["a", "b&"],
                    sizes: [1, 2], range: .init(least: 1), since: Date(timeIntervalSince1970: 1_767_323_045)))
    }

    @Test func `a missing query parameter is absent, or an empty list`() async throws {
        let search: Catalog.Search = try await ask("GET", "/shops/a+b/products?text=a+b&inStock=false")
        #expect(search == Catalog.Search(shop: "a+b", text: "a b"))
    }

    @Test func `unknown parameters are ignored, and the path may be repeated`() async throws {
        let search: Catalog.Search = try await ask(
            "GET", "/shops/a/products?text=&inStock=false&colour=red&shop=a")
        #expect(search == Catalog.Search(shop: "a"))
        #expect(try await ask("GET", "/count?other=1&value=&value=5") == 1)
        #expect(try await ask("PUT", "/products/5", #"{"id":5,"name":"x"}"#) == Catalog.Change(id: 5, name: "x"))
    }

    @Test func `the rest of the input is the body`() async throws {
        let change: Catalog.Change = try await ask("PUT", "/products/5", #"{"name":"x","price":2}"#)
        #expect(change == Catalog.Change(id: 5, name: "x", price: 2))
        #expect(try await ask("POST", "/Catalog/Store", #"["a","b"]"#) == 2)
        #expect(try await ask("POST", "/Catalog/Names") == ["a": 1])
    }

    @Test func `an input without members is the value itself`() async throws {
        #expect(try await ask("GET", "/products/5") == Catalog.Change(id: 5, name: "p5"))
        #expect(try await response("GET", "/products/0") == Array("null".utf8))
        #expect(try await ask("GET", "/count?value=1&value=2") == 2)
        #expect(try await ask("GET", "/count") == 0)
        #expect(try await response("DELETE", "/products/5") == nil)
    }

    @Test(arguments: [
        ("GET", "/shops/a/products?text=a&inStock=yes", "", "inStock"),
        ("GET", "/shops/a/products?text=a&inStock=true&page=two", "", "page"),
        ("GET", "/shops/a/products?text=a&inStock=", "", "inStock"),
        ("GET", "/shops/a/products?text=a&inStock=true&page=", "", "page"),
        ("GET", "/shops/a/products?text=a&inStock=true&page=1&page=2", "", "page"),
        ("GET", "/shops/a/products?text=a&inStock=true&order=size", "", "order"),
        ("GET", "/shops/a/products?text=a&inStock=true&sizes=1&sizes=b", "", "sizes[1]"),
        ("GET", "/shops/a/products?text=a&inStock=true&range=1", "", "range"),
        ("GET", "/shops/a/products?text=a&inStock=true&shop=b", "", "shop"), ("GET", "/shops/a/products", "", "text"),
        ("PUT", "/products/x", #"{"name":"x"}"#, "id"), ("PUT", "/products/1", #"{"name":1}"#, "name"),
        ("PUT", "/products/1", #"{"name":"x","id":2}"#, "id"), ("PUT", "/products/1", "", "name"),
        ("PUT", "/products/1", #"{"name":"x","size":2}"#, "size"),
        ("GET", "/products/x", "", "id"), ("GET", "/count?value=1&value=x", "", "value[1]"),
    ])
    func `errors name the invalid field`(method: String, target: String, body: String, field: String) async throws {
        let problem = try await #require(throws: Problem.self) { try await response(method, target, Array(body.utf8)) }
        #expect(problem.status == 422)
        #expect(problem.extensions["field"] == .string(field), "\(problem)")
    }

    @Test func `a plain query is read like one that has a further parameter`() async {
        func result(_ target: String) async -> String {
            do { return String(decoding: try await response("GET", target) ?? [], as: UTF8.self) } catch {
                return "\(error)"
            }
        }
        let values = [
            "", "0", "07", "-1", "1e3", "9223372036854775808", "name", "a+b", "%22", "\"\\", "é", "%FF", "a=b",
            "1&page=2",
        ]
        for value in values {
            for target in ["text", "page", "order", "id"].map({ "/filters/a%22?\($0)=\(value)" }) {
                #expect(await result(target) == result(target + "&_=1"), "\(target)")
            }
        }
    }

    @Test func `a body that is not JSON is a 400`() async throws {
        let problem = try await #require(throws: Problem.self) {
            try await response("PUT", "/products/1", Array("{".utf8))
        }
        #expect(problem.slug == "malformed-json")
    }

    /// The server decodes the same value that the client encoded.
    @Test(arguments: Search.seeds(4, of: 1...2_000))
    func `every input survives a round trip`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        for _ in 0..<100 {
            let search = Self.search(&random)
            #expect(try await call(Catalog.find, search) == search)
            let change = Catalog.Change(
                id: .random(in: .min ... .max, using: &random), name: Self.text(&random),
                price: Bool.random(using: &random) ? .random(in: -1e6...1e6, using: &random) : nil)
            #expect(try await call(Catalog.change, change) == change)
            let list = (0..<Int.random(in: 0...4, using: &random)).map { _ in Self.text(&random) }
            #expect(try await call(Catalog.store, list) == list.count)
            #expect(try await call(Catalog.count, list.map(\.count)) == list.count)
        }
    }

    @Test func `an empty optional list does not arrive as a missing one`() async throws {
        let search = Catalog.Search(shop: "a", sizes: [])
        #expect(try await call(Catalog.find, search) == search)
    }

    @Test(arguments: ["x", "1", 1, true, ["a": [1, nil, "null"]], [], ["1", 1]] as [JSONValue])
    func `any JSON survives a round trip`(value: JSONValue) async throws {
        #expect(try await call(Catalog.any, value) == value)
        let note = Catalog.Note(any: value, list: [value, value])
        #expect(try await call(Catalog.note, note) == note)
    }

    private func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        let request = try RESTCall.request(method.signature, input)
        #expect(request.validationError == nil)
        return try JSONCoding.decode(
            from: try #require(await response(request.method, request.path, request.body ?? [])))
    }

    private static func search(_ random: inout SeededRandom) -> Catalog.Search {
        func maybe<Value>(_ value: @autoclosure () -> Value) -> Value? { Bool.random(using: &random) ? value() : nil }
        return Catalog.Search(
            shop: text(&random) + "x", text: text(&random), page: maybe(.random(in: -9...9, using: &random)),
            inStock: .random(using: &random), least: maybe(.random(in: -1...1, using: &random)),
            order: maybe(.name), tags: maybe([text(&random), ""]) ?? [], sizes: maybe([1]),
            range: maybe(.init(least: 1, most: maybe(2))), since: maybe(Date(timeIntervalSince1970: 1_000_000_000)))
    }

    private static func text(_ random: inout SeededRandom) -> String {
        let characters = [
            "a", "7", " ", "+", "%", "&", "=", "/", "?", "#", "é", "😀", "\"", "\\", ".", ",", "{", "null",
        ]
        return (0..<Int.random(in: 0...5, using: &random)).map { _ in characters.randomElement(using: &random)! }
            .joined()
    }

    @Test func `a path needs its values`() {
        #expect(throws: Problem.self) { try RESTCall.request(Catalog.find.signature, Catalog.Search(shop: "")) }
    }

    @Test func `the effect says whether a call is repeated`() throws {
        var request = try RESTCall.request(Catalog.tree.signature, Catalog.Node(name: "a"))
        #expect(request.method == "POST")
        #expect(!request.isRepeatable)
        request.effect = .safe
        #expect(request.isRepeatable)
        request = ServiceRequest("PUT", "/")
        request.effect = .other
        #expect(!request.isRepeatable)
    }

    /// A damaged target or body must give a response, or a problem that blames the caller.
    @Test(arguments: Search.seeds(4, of: 1...2_500))
    func `damaged requests are the caller's fault`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let queries = ["text=a&inStock=true&page=1&tags=a", "range={\"least\":1}&least=2.5&sizes=1&sizes=2"]
        for _ in 0..<200 {
            let query = String(decoding: JSONDamage.bytes(queries, using: &random), as: UTF8.self)
            let body = JSONDamage.bytes([#"{"name":"x","price":2}"#, #"{"name":"\u00e9"}"#], using: &random)
            let requests: [(String, String, [UInt8])] = [
                ("GET", "/shops/a/products?\(query)", []), ("PUT", "/products/1?\(query)", body),
                ("DELETE", "/products/1?\(query)", body),
            ]
            for (method, target, body) in requests {
                do {
                    _ = try await response(method, target, body)
                } catch let problem as Problem {
                    #expect(problem.status == 422 || problem.status == 400, "\(target)")
                }
            }
        }
    }
}
