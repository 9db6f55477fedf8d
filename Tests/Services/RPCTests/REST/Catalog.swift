import ApusRPC
import Foundation

/// A service with values in every part of a REST request.
enum Catalog {
    enum Order: String, Codable, CaseIterable, Sendable { case price, name }

    struct Range: Codable, Equatable, Sendable {
        var least = 0
        var most: Int?
    }

    struct Search: Codable, Equatable, Sendable {
        var shop: String
        var text = ""
        var page: Int?
        var inStock = false
        var least: Double?
        var order: Order?
        var tags: [String] = []
        var sizes: [Int]?
        var range: Range?
        var since: Date?
    }

    struct Change: Codable, Equatable, Sendable {
        var id: Int64
        var name: String
        var price: Double?
    }

    struct Node: Codable, Equatable, Sendable {
        var name: String
        var children: [Node]?
    }

    /// A type that holds arbitrary JSON.
    struct Note: Codable, Equatable, Sendable {
        var any: JSONValue
        var list: [JSONValue]
    }

    static let find = RPCMethod<Search, Search>("Catalog.Find", .safe, rest: "GET /shops/{shop}/products")
    static let change = RPCMethod<Change, Change>("Catalog.Change", .idempotent, rest: "PUT /products/{id}")
    static let get = RPCMethod<Int, Change?>("Catalog.Get", .safe, rest: "GET /products/{number}")
    static let remove = RPCMethod<Int, NoContent>("Catalog.Remove", .idempotent, rest: "DELETE /products/{id}")
    static let count = RPCMethod<[Int], Int>("Catalog.Count", .safe, rest: "GET /count")
    static let store = RPCMethod<[String], Int>("Catalog.Store")
    static let tree = RPCMethod<Node, Node>("Catalog.Tree", .safe)
    static let names = RPCMethod<NoContent, [String: Int]>("Catalog.Names", .safe)

    static let note = RPCMethod<Note, Note>("Notes.Echo", .safe, rest: "GET /notes")
    static let any = RPCMethod<JSONValue, JSONValue>("Notes.Any", .safe, rest: "GET /any")

    static let service = RPCService("Catalog") { service in
        service.on(find) { $0 }
        service.on(change) { $0 }
        service.on(get) { $0 == 0 ? nil : Change(id: Int64($0), name: "p\($0)", price: nil) }
        service.on(remove) { _ in NoContent() }
        service.on(count) { $0.count }
        service.on(store) { $0.count }
        service.on(tree) { $0 }
        service.on(names) { _ in ["a": 1] }
    }

    static let notes = RPCService("Notes") { service in
        service.on(note) { $0 }
        service.on(any) { $0 }
    }
}
