import Foundation
import Testing

@testable import ApusRPC

/// The OpenAPI document of a service. `PythonTests` of the host checks it with an external validator.
@Suite struct OpenAPITests {
    private enum Mood: String, Codable { case happy, sad }
    private enum Level: Int, Codable { case low = 1, high }
    private enum Shape: Codable { case dot, line(Int) }

    private struct File: Codable {
        let mood: Mood
        let levels: [Level]
    }

    private struct Drawing: Codable {
        let id: Int
        let shape: Shape
    }

    private static let files = RPCService("Files") { service in
        service.on(RPCMethod<Drawing, File>("Files.Draw", rest: "PUT /products/{id}/file")) { _ in
            File(mood: .sad, levels: [])
        }
    }
    private static let document = OpenAPIDocument.encode("catalog", [Catalog.service, files])

    private func value(_ path: String...) throws -> JSONValue {
        try path.reduce(JSONCoding.decode(JSONValue.self, from: Self.document)) { value, name in
            switch value {
            case .object(let members): try #require(members[name], "\(path): \(name)")
            case .array(let elements): elements[try #require(Int(name))]
            default: throw Problem.notFound("\(path)")
            }
        }
    }

    @Test func `an array of bytes is described as the numbers that are sent, and Data as Base64`() throws {
        let bytes = RPCService("Bytes") { $0.on(RPCMethod<[UInt8], [UInt8]>("Bytes.Echo")) { $0 } }
        let data = RPCService("Data") { $0.on(RPCMethod<Data, Data>("Data.Echo")) { $0 } }
        #expect(!String(decoding: OpenAPIDocument.encode("test", [bytes]), as: UTF8.self).contains("base64"))
        #expect(String(decoding: OpenAPIDocument.encode("test", [bytes]), as: UTF8.self).contains("255"))
        #expect(String(decoding: OpenAPIDocument.encode("test", [data]), as: UTF8.self).contains("base64"))
    }

    @Test func `each method has its path`() throws {
        guard case .object(let paths) = try value("paths") else { return }
        #expect(
            paths.keys.sorted() == [
                "/Catalog/Names", "/Catalog/Store", "/Catalog/Tree", "/count", "/products/{id}",
                "/products/{id}/file", "/shops/{shop}/products",
            ])
        // Two methods that name the same part of the path differently share it.
        #expect(try value("paths", "/products/{id}", "get", "operationId") == "Catalog.Get")
        #expect(
            try value("paths", "/products/{id}", "get", "parameters", "0")
                == [
                    "name": "id", "in": "path", "required": true, "schema": ["type": "integer", "format": "int64"],
                ])
    }

    @Test func `parameters are in the path and the query`() throws {
        guard case .array(let parameters) = try value("paths", "/shops/{shop}/products", "get", "parameters") else {
            return
        }
        #expect(parameters.count == 10)
        #expect(parameters[0] == ["name": "shop", "in": "path", "required": true, "schema": ["type": "string"]])
        #expect(parameters[2] == ["name": "page", "in": "query", "schema": ["type": "integer", "format": "int64"]])
        #expect(parameters[5] == ["name": "order", "in": "query", "schema": ["$ref": "#/components/schemas/Order"]])
        let json: JSONValue = [
            "type": "string", "contentMediaType": "application/json",
            "contentSchema": ["$ref": "#/components/schemas/Range"],
        ]
        #expect(parameters[8] == ["name": "range", "in": "query", "schema": json])
    }

    @Test func `enums are components with their cases, and no name hides a class of a generated client`() throws {
        #expect(try value("components", "schemas", "Mood") == ["type": "string", "enum": ["happy", "sad"]])
        #expect(try value("components", "schemas", "Level") == ["type": "integer", "enum": [1, 2]])
        #expect(
            try value("components", "schemas", "File2", "properties", "mood", "$ref") == "#/components/schemas/Mood")
    }

    @Test func `an optional result uses neither the type null nor anyOf, with which Apple's generator fails`() throws {
        let schema = try value(
            "paths", "/products/{id}", "get", "responses", "200", "content", "application/json", "schema")
        let alternatives: JSONValue = [["$ref": "#/components/schemas/Change"], ["enum": .array([.null])]]
        #expect(schema == ["oneOf": alternatives])
    }

    @Test func `an input without a schema has a body beside its path`() throws {
        let content = try value("paths", "/products/{id}/file", "put", "requestBody", "content", "application/json")
        #expect(content == ["schema": [:]])
    }

    @Test func `structures are components, which may contain themselves`() throws {
        let reference: JSONValue = ["$ref": "#/components/schemas/Node"]
        #expect(
            try value("components", "schemas", "Node")
                == [
                    "type": "object", "required": ["name"],
                    "properties": [
                        "name": ["type": "string"], "children": ["type": ["array", "null"], "items": reference],
                    ],
                ])
        #expect(
            try value("paths", "/Catalog/Tree", "post", "requestBody")
                == ["required": true, "content": ["application/json": ["schema": reference]]])
    }

    @Test func `path parameters are not in the body`() throws {
        let body = try value("paths", "/products/{id}", "put", "requestBody", "content", "application/json", "schema")
        #expect(
            body == [
                "type": "object", "required": ["name"],
                "properties": [
                    "name": ["type": "string"], "price": ["type": ["number", "null"], "format": "double"],
                ],
            ])
    }
}
