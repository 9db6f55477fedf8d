import ApusGRPC
import Foundation
import Testing

@testable import ApusRPC

/// The schemas of types that the protocols represent differently.
@Suite struct SchemaTests {
    private struct Order: Codable, Sendable { var price: Decimal, extra: JSONValue?, path: Points }

    /// Decodes a list by hand.
    private struct Points: Codable, Sendable, SchemaExample {
        var x: Int, y: Int

        static let schemaExample = Points(x: 0, y: 0)

        init(x: Int, y: Int) { (self.x, self.y) = (x, y) }

        init(from decoder: any Decoder) throws {
            var list = try decoder.unkeyedContainer()
            (x, y) = (try list.decode(Int.self), try list.decode(Int.self))
        }

        func encode(to encoder: any Encoder) throws {
            var list = encoder.unkeyedContainer()
            try list.encode(x)
            try list.encode(y)
        }
    }

    @Test func `a schema distinguishes numbers and arbitrary JSON from text`() throws {
        guard case .structure(let order) = try TypeSchema.of(Order.self) else { throw Problem.internalError() }
        #expect(order.fields.map(\.schema) == [.decimal, .json, .array(.json)])
        var schemas = OpenAPISchemas()
        #expect(
            schemas.object(order, without: []) == [
                "type": "object", "required": ["price", "path"],
                "properties": ["price": ["type": "number"], "extra": [:], "path": ["type": "array", "items": [:]]],
            ])
    }

    @Test func `protocols without JSON name the field that has it`() throws {
        let service = RPCService("Shop") { $0.on(RPCMethod<Order, Int>("Shop.Buy")) { _ in 1 } }
        let error = #expect(throws: TypeSchema.Unknown.self) { try GRPCService(service) }
        #expect(error?.place == "Order.extra")
        #expect(throws: TypeSchema.Unknown.self) { try GobPlan.of(Order.self) }
    }

    private enum Shop {
        struct Item: Codable, Equatable { var price: Int, parts: [Stock.Item] }
    }
    private enum Stock {
        struct Item: Codable, Equatable { var name: String, spares: [Item], usedIn: [Shop.Item] }
    }

    @Test func `types with one name can contain each other`() throws {
        let screw = Stock.Item(name: "screw", spares: [], usedIn: [Shop.Item(price: 2, parts: [])])
        let item = Shop.Item(price: 1, parts: [Stock.Item(name: "hinge", spares: [screw], usedIn: screw.usedIn)])
        #expect(try ProtobufCodingTests.decode(Shop.Item.self, ProtobufCodingTests.encode(item)) == item)
        #expect(try properties(along: ["parts", "spares"], of: Shop.Item.self) == [["name", "spares", "usedIn"]])
        #expect(try properties(along: ["parts", "usedIn"], of: Shop.Item.self) == [["parts", "price"]])
        #expect(throws: Never.self) { try GobWriter.encode(item, GobPlan.of(Shop.Item.self)) }
    }

    private enum Old {
        struct Folder: Codable { var files: [File], hidden: [File] }
        struct File: Codable { var parents: [Folder] }
    }
    private enum New {
        struct Folder: Codable { var files: [File], owner: String }
        struct File: Codable { var parents: [Folder] }
    }

    @Test func `OpenAPI keeps equal structures apart if they refer to different enclosing types`() throws {
        #expect(
            try properties(along: ["files", "parents"], of: Old.Folder.self, New.Folder.self)
                == [["files", "hidden"], ["files", "owner"]])
    }

    private struct Team: Codable { var badges: [Badge], members: [Member] }
    private struct Badge: Codable { var teams: [Team] }
    private struct Member: Codable { var teams: [Team] }

    @Test func `OpenAPI shares a component between methods that enter a cycle at different types`() throws {
        var schemas = OpenAPISchemas()
        for type in [Team.self, Member.self] as [any Decodable.Type] { _ = schemas.schema(try .of(type)) }
        #expect(schemas.components.keys.filter { $0.hasPrefix("Badge") } == ["Badge"])
    }

    private enum Wire {
        struct Node: Codable, Equatable { var name: String, children: [SchemaTests.Node] }
    }
    private struct Node: Wrapper { var value: Wire.Node }

    @Test func `a reference to a wrapper means the structure that it wraps`() throws {
        let tree = ["leaf", "branch", "root"].reduce([]) { [Node(value: Wire.Node(name: $1, children: $0))] }[0]
        #expect(try ProtobufCodingTests.decode(Node.self, ProtobufCodingTests.encode(tree)) == tree)
        #expect(try properties(along: ["children"], of: Node.self) == [["children", "name"]])
    }

    private enum Wrappers {
        struct Tree: Wrapper { var value: Wrapped.Tree? }
        struct Graph: Wrapper { var value: Wrapped.Graph }
        struct Forest: Wrapper { var value: [Wrapped.Plant] }
        struct Lists: Wrapper { var value: [Lists] }
    }
    private enum Wrapped {
        struct Tree: Codable, Equatable { var children: [Wrappers.Tree] }
        struct Graph: Codable, Equatable { var children: [Wrappers.Graph], links: [Link] }
        struct Link: Codable, Equatable { var target: Graph }
        struct Plant: Codable, Equatable { var name: String, shoots: Wrappers.Forest? }
    }

    @Test func `a recursive wrapper can hold an optional or a collection`() throws {
        #expect(try properties(along: ["children"], of: Wrappers.Tree.self) == [["children"]])
        #expect(try !"\(TypeSchema.of(Wrappers.Graph.self))".contains("Inner"))
        let shoots = Wrappers.Forest(value: [Wrapped.Plant(name: "shoot", shoots: nil)])
        let forest = Wrappers.Forest(value: [Wrapped.Plant(name: "oak", shoots: shoots)])
        #expect(try ProtobufCodingTests.decode(Wrappers.Forest.self, ProtobufCodingTests.encode(forest)) == forest)
        #expect(throws: TypeSchema.Unknown.self) { try GobPlan.of(Wrappers.Lists.self) }
    }

    private enum Sales {
        enum Kind: String, Codable { case gift }
        struct Item: Codable { var kind: Kind?, boxes: [Box]? }
    }
    private enum Storage {
        enum Kind: String, Codable { case spare }
        struct Item: Codable { var kind: Kind?, boxes: [Box]? }
    }
    private struct Box: Codable { var items: [Storage.Item]?, owners: [Sales.Item]? }

    @Test func `an invalid enum value lists the cases of its own type after a path through a cycle`() {
        let body = #"{"boxes": [{"items": [{"boxes": [{"owners": [{"kind": "other"}]}]}]}]}"#
        let problem = #expect(throws: Problem.self) {
            try TypeSchema.listingCases { try JSONCoding.decode(Sales.Item.self, from: Array(body.utf8)) }
        }
        #expect(problem?.detail?.hasSuffix("must be one of: gift.") == true, "\(problem?.detail ?? "")")
    }

    /// Describes `types` in one document, and follows the array properties in `path` from each of them.
    private func properties(along path: [String], of types: any Decodable.Type...) throws -> [[String]] {
        var schemas = OpenAPISchemas()
        func members(_ value: JSONValue?) -> [String: JSONValue] {
            if case .object(let all)? = value { all } else { [:] }
        }
        func properties(of reference: JSONValue?) throws -> [String: JSONValue] {
            // A reference that may be null is the first of two alternatives.
            if case .array(let union)? = members(reference)["oneOf"] { return try properties(of: union.first) }
            let name = try #require(members(reference)["$ref"]?.stringValue?.split(separator: "/").last)
            return members(members(schemas.components[String(name)])["properties"])
        }
        return try types.map { schemas.schema(try .of($0)) }.map { root in
            try path.reduce(properties(of: root)) { try properties(of: members($0[$1])["items"]) }.keys.sorted()
        }
    }
}

/// A type that is encoded as the single value that it holds.
private protocol Wrapper: Codable, Equatable {
    associatedtype Value: Codable
    var value: Value { get }
    init(value: Value)
}

extension Wrapper {
    init(from decoder: any Decoder) throws { self.init(value: try decoder.singleValueContainer().decode(Value.self)) }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(value)
    }
}
