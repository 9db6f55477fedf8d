/// What services offer by REST, as OpenAPI 3.1 describes it (spec.openapis.org/oas/v3.1.0).
package enum OpenAPIDocument {
    /// What a path can have (section "Path Item Object").
    private static let methods: Set<String> = ["GET", "PUT", "POST", "DELETE", "OPTIONS", "HEAD", "PATCH", "TRACE"]

    /// - Parameter title: the name of the host.
    /// - Returns: JSON.
    package static func encode(_ title: String, _ services: [RPCService]) -> [UInt8] {
        (try? JSONCoding.encode(document(title, services))) ?? Array("{}".utf8)
    }

    static func document(_ title: String, _ services: [RPCService]) -> JSONValue {
        var schemas = OpenAPISchemas()
        schemas.add("Problem", problem)
        var paths: [String: [String: JSONValue]] = [:]
        for method in RESTMethod.all(of: services) where methods.contains(method.method) {
            paths[method.path, default: [:]][method.method.lowercased()] = operation(method, &schemas)
        }
        return [
            "openapi": "3.1.0",
            "info": ["title": .string(title), "version": "1.0.0"],
            "paths": .object(paths.mapValues { .object($0) }),
            "components": ["schemas": .object(schemas.components)],
        ]
    }

    private static func operation(_ method: RESTMethod, _ schemas: inout OpenAPISchemas) -> JSONValue {
        let handler = method.handler
        var operation: [String: JSONValue] = [
            "operationId": .string(handler.signature.name), "tags": [.string(handler.signature.service)],
        ]
        let (parameters, body) = input(method, &schemas)
        if !parameters.isEmpty { operation["parameters"] = .array(parameters) }
        operation["requestBody"] = body
        var responses: [String: JSONValue] = [
            "default": [
                "description": "An error (RFC 9457)",
                "content": .object([Problem.contentType: ["schema": schemas.reference(to: "Problem")]]),
            ]
        ]
        if handler.output == NoContent.self {
            responses["204"] = ["description": "Done"]
        } else {
            var schema = schemas.schema(try? TypeSchema.of(handler.output))
            if handler.output is any Nullable.Type { schema = ["anyOf": [schema, ["type": "null"]]] }
            responses["200"] = ["description": "The result", "content": ["application/json": ["schema": schema]]]
        }
        operation["responses"] = .object(responses)
        return .object(operation)
    }

    private static func input(
        _ method: RESTMethod, _ schemas: inout OpenAPISchemas
    ) -> (parameters: [JSONValue], body: JSONValue?) {
        let route = method.route
        let schema = try? TypeSchema.of(method.handler.input)
        guard case .structure(let structure)? = schema else {
            let parameters = method.pathNames.map { name in
                let member = if case .dictionary(_, let value)? = schema { value } else { schema }
                return parameter(name, "path", member, isRequired: true, &schemas)
            }
            if route.usesQuery {
                guard parameters.isEmpty, let schema else { return (parameters, nil) }
                return ([parameter(RESTValue.name, "query", schema, isRequired: true, &schemas)], nil)
            }
            return (parameters, parameters.isEmpty ? body(schemas.schema(schema), isRequired: true) : nil)
        }
        schemas.around = [structure]
        defer { schemas.around = [] }
        var parameters = zip(method.pathNames, route.members).map { shown, name in
            parameter(shown, "path", structure.field(named: name)?.schema, isRequired: true, &schemas)
        }
        let rest = structure.fields.filter { !route.members.contains($0.name) }
        if route.usesQuery {
            parameters += rest.map { field in
                let isRequired = !field.isOptional && RESTValue.element(of: field.schema) == nil
                return parameter(field.name, "query", field.schema, isRequired: isRequired, &schemas)
            }
            return (parameters, nil)
        }
        guard !rest.isEmpty else { return (parameters, nil) }
        let object =
            route.members.isEmpty ? schemas.schema(schema) : schemas.object(structure, without: route.members)
        return (parameters, body(object, isRequired: rest.contains { !$0.isOptional }))
    }

    /// Lists of plain values are repeated parameters, as is usual; other values with parts are JSON.
    private static func parameter(
        _ name: String, _ place: JSONValue, _ schema: TypeSchema?, isRequired: Bool, _ schemas: inout OpenAPISchemas
    ) -> JSONValue {
        var parameter: [String: JSONValue] = ["name": .string(name), "in": place]
        if isRequired { parameter["required"] = true }
        if RESTValue.isPlain(schema) || place == "query" && RESTValue.element(of: schema) != nil {
            parameter["schema"] = schemas.schema(schema)
        } else {
            parameter["content"] = ["application/json": ["schema": schemas.schema(schema)]]
        }
        return .object(parameter)
    }

    private static func body(_ schema: JSONValue, isRequired: Bool) -> JSONValue {
        ["required": .bool(isRequired), "content": ["application/json": ["schema": schema]]]
    }

    private static let problem: JSONValue = [
        "type": "object",
        "description": "What went wrong (RFC 9457)",
        "required": ["type", "title", "status"],
        "properties": [
            "type": ["type": "string", "format": "uri-reference"],
            "title": ["type": "string"],
            "status": ["type": "integer", "minimum": 400, "maximum": 599],
            "detail": ["type": "string"],
            "instance": ["type": "string", "format": "uri-reference"],
            "field": ["type": "string", "description": "The member of the request that is wrong"],
        ],
    ]
}

/// A result that may be nothing.
private protocol Nullable {}
extension Optional: Nullable {}
