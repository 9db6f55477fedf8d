import Testing

@testable import ApusRPC

/// The description of a service. Whether it is valid is for others to say: `InteropTests` of the host has it checked.
@Suite struct OpenAPITests {
    private static let document = OpenAPIDocument.document("catalog", [Catalog.service])

    private func value(_ path: String...) throws -> JSONValue {
        try path.reduce(Self.document) { value, name in
            switch value {
            case .object(let members): try #require(members[name], "\(path): \(name)")
            case .array(let elements): elements[try #require(Int(name))]
            default: throw Problem.notFound("\(path)")
            }
        }
    }

    @Test func `each method has its path`() throws {
        guard case .object(let paths) = try value("paths") else { return }
        #expect(
            paths.keys.sorted() == [
                "/Catalog/Names", "/Catalog/Store", "/Catalog/Tree", "/count", "/products/{id}",
                "/shops/{shop}/products",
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
        #expect(
            parameters[5]
                == ["name": "order", "in": "query", "schema": ["type": "string", "enum": ["price", "name"]]])
        #expect(
            parameters[8]
                == [
                    "name": "range", "in": "query",
                    "content": ["application/json": ["schema": ["$ref": "#/components/schemas/Range"]]],
                ])
    }

    @Test func `structures are components, which may contain themselves`() throws {
        let reference: JSONValue = ["$ref": "#/components/schemas/Node"]
        #expect(
            try value("components", "schemas", "Node")
                == [
                    "type": "object", "required": ["name"],
                    "properties": ["name": ["type": "string"], "children": ["type": "array", "items": reference]],
                ])
        #expect(
            try value("paths", "/Catalog/Tree", "post", "requestBody")
                == ["required": true, "content": ["application/json": ["schema": reference]]])
    }

    @Test func `what the path has is not in the body`() throws {
        let body = try value("paths", "/products/{id}", "put", "requestBody", "content", "application/json", "schema")
        #expect(
            body == [
                "type": "object", "required": ["name"],
                "properties": ["name": ["type": "string"], "price": ["type": "number", "format": "double"]],
            ])
    }
}
