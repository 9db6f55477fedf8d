import Foundation

/// Describes routes in OpenAPI 3.1 (spec.openapis.org/oas/v3.1.0), with only the features that Apple's
/// swift-openapi-generator and openapi-python-client both accept.
package enum OpenAPIDocument {
    /// The methods that OpenAPI allows (section "Path Item Object").
    private static let methods: Set<String> = ["GET", "PUT", "POST", "DELETE", "OPTIONS", "HEAD", "PATCH", "TRACE"]

    /// Returns the OpenAPI document, as JSON, for the REST routes of `services`. `title` is the service host's name.
    package static func encode(_ title: String, _ services: [RPCService], errorType: (any Decodable.Type)? = nil)
        -> [UInt8]
    {
        encode(
            title, version: "1.0.0", issuers: [], tokenPlaces: [], errorType: errorType,
            routes: OpenAPIRoute.all(of: services))
    }

    /// Returns the OpenAPI document for `routes`, as indented JSON with sorted keys.
    ///
    /// - Parameters:
    ///   - issuers: the URLs of the OpenID Connect providers whose tokens are accepted.
    ///   - tokenPlaces: the places of tokens besides `Authorization: Bearer`.
    ///   - errorType: the body of errors, or nil for `Problem`.
    package static func encode(
        _ title: String, version: String, issuers: [String], tokenPlaces: [TokenPlace],
        errorType: (any Decodable.Type)?, routes: [OpenAPIRoute]
    ) -> [UInt8] {
        var (schemas, names): (OpenAPISchemas, UniqueNames) = (OpenAPISchemas(), UniqueNames())
        let failure: JSONValue = failure(of: errorType, &schemas)
        let schemes: [String: JSONValue] = securitySchemes(issuers: issuers, tokenPlaces: tokenPlaces)
        var (paths, shapes): ([String: [String: JSONValue]], [String: String]) = ([:], [:])
        for var route in routes where methods.contains(route.method) {
            var wildcards = UniqueNames()
            let symbols: [Character] = Array(route.path.replacing("**", with: "*"))
            route.path = symbols.map { $0 == "*" ? "{\(wildcards.take("wildcard"))}" : String($0) }.joined()
            // OpenAPI treats `/a/{x}` and `/a/{y}` as the same path, so all such routes use the first one's spelling.
            let shape: String = parts(of: route.path, areNames: false).joined(separator: "*")
            let path: String = shapes[shape] ?? route.path
            shapes[shape] = path
            var described: [String: JSONValue] = operation(route, at: path, failure: failure, &schemas)
            let words: [Substring] = path.replacing("{", with: "/by/").split { !$0.isLetter && !$0.isNumber }
            let suffix: String = words.map { "\($0.prefix(1).uppercased())\($0.dropFirst())" }.joined()
            described["operationId"] = .string(names.take(route.name ?? "\(route.method.lowercased())\(suffix)"))
            if let scopes = route.scopes?.map(JSONValue.string) {
                described["security"] = .array(schemes.keys.sorted().map { .object([$0: .array(scopes)]) })
            }
            paths[path, default: [:]][route.method.lowercased()] = .object(described)
        }
        var components: [String: JSONValue] = ["schemas": .object(schemas.components)]
        if routes.contains(where: { $0.scopes != nil }) { components["securitySchemes"] = .object(schemes) }
        let document: JSONValue = [
            "openapi": "3.1.0", "info": ["title": .string(title), "version": .string(version)],
            "paths": .object(paths.mapValues { .object($0) }), "components": .object(components),
        ]
        let encoder: JSONEncoder = JSONCoding.encoder()
        encoder.outputFormatting.insert(.prettyPrinted)
        let json: Data = (try? encoder.encode(document)) ?? Data("{}".utf8)
        return [UInt8](json) + [0x0A]
    }

    private static func securitySchemes(issuers: [String], tokenPlaces: [TokenPlace]) -> [String: JSONValue] {
        var schemes: [String: JSONValue] = ["bearer": ["type": "http", "scheme": "bearer"]]
        for (index, issuer) in issuers.enumerated() {
            let url: String = issuer + (issuer.hasSuffix("/") ? "" : "/") + ".well-known/openid-configuration"
            schemes["oidc\(index + 1)"] = ["type": "openIdConnect", "openIdConnectUrl": .string(url)]
        }
        var names = UniqueNames()
        for place in tokenPlaces {
            switch place.kind {
            case .authorization:
                // Tools support only the registered schemes of the type `http`.
                let description: JSONValue = .string("The word `\(place.name)`, a space, and the token")
                schemes[names.take("authorization")] = [
                    "type": "apiKey", "in": "header", "name": "Authorization", "description": description,
                ]
            case .header:
                schemes[names.take("header")] = ["type": "apiKey", "in": "header", "name": .string(place.name)]
            case .cookie:
                schemes[names.take("cookie")] = ["type": "apiKey", "in": "cookie", "name": .string(place.name)]
            }
        }
        return schemes
    }

    /// Returns the names of a path's parameters, or the text around the parameters if `areNames` is false.
    private static func parts(of path: String, areNames: Bool = true) -> [String] {
        let all: [Substring] = path.split(omittingEmptySubsequences: false) { $0 == "{" || $0 == "}" }
        return stride(from: areNames ? 1 : 0, to: all.count, by: 2).map { String(all[$0]) }
    }

    private static func operation(
        _ route: OpenAPIRoute, at path: String, failure: JSONValue, _ schemas: inout OpenAPISchemas
    ) -> [String: JSONValue] {
        var (parameters, json): ([JSONValue], JSONValue?) = input(route, parts(of: path), &schemas)
        parameters += route.headerMembers.map { parameter(for: $0, of: route.input, &schemas) }
        parameters += route.headers.map { parameter($0, "header", .string, isRequired: false, &schemas) }
        if let request = route.request {
            let isRequired: Bool = if case .json(_, true) = request.kind { false } else { true }
            json = .object(["required": .bool(isRequired), "content": content(request, &schemas)])
        }
        var responses: [String: JSONValue] = successes(route, &schemas)
        responses["default"] = failure
        if route.audience != nil { responses["403"] = failure }
        var operation: [String: JSONValue] = ["responses": .object(responses)]
        if let audience = route.audience { operation["description"] = .string("Who may call: \(audience).") }
        if let tag = route.tag { operation["tags"] = [.string(tag)] }
        if !parameters.isEmpty { operation["parameters"] = .array(parameters) }
        operation["requestBody"] = json
        return operation
    }

    private static func successes(_ route: OpenAPIRoute, _ schemas: inout OpenAPISchemas) -> [String: JSONValue] {
        // A route that declares neither a response nor a status may still send a body. Describe that body as `*/*`,
        // because a generated client discards any body that the document does not declare.
        guard !route.statuses.isEmpty else {
            let content: JSONValue = content(route.response ?? RouteBody.raw("*/*"), isResponse: true, &schemas)
            return [route.response == nil ? "2XX" : "200": ["description": "The result", "content": content]]
        }
        var responses: [String: JSONValue] = [:]
        for status in route.statuses {
            let isRedirect: Bool = [301, 302, 303, 307, 308].contains(status)
            let description: JSONValue = isRedirect ? "A redirect" : status == 304 ? "Not modified" : "The result"
            var success: [String: JSONValue] = ["description": description]
            if let body = route.response, RESTOutput.carriesBody(status) {
                success["content"] = content(body, isResponse: true, &schemas)
            }
            var names: [String] = route.responseHeaders
            if isRedirect, !names.contains(where: { $0.lowercased() == "location" }) { names.append("Location") }
            let header: JSONValue = ["schema": ["type": "string"]]
            if !names.isEmpty {
                success["headers"] = .object(Dictionary(names.map { ($0, header) }) { first, _ in first })
            }
            responses["\(status)"] = .object(success)
        }
        return responses
    }

    private static func failure(of type: (any Decodable.Type)?, _ schemas: inout OpenAPISchemas) -> JSONValue {
        if let type { return ["description": "An error", "content": content(.json(type), isResponse: true, &schemas)] }
        schemas.add("Problem", problem)
        let content: JSONValue = .object([Problem.contentType: ["schema": schemas.reference(to: "Problem")]])
        return ["description": "An error (RFC 9457)", "content": content]
    }

    private static func content(_ body: RouteBody, isResponse: Bool = false, _ schemas: inout OpenAPISchemas)
        -> JSONValue
    {
        let media: JSONValue
        switch body.kind {
        case .json(let type, true) where isResponse:
            media = ["schema": OpenAPISchemas.unionWithNull(schemas.response(type))]
        case .json(let type, false) where isResponse: media = ["schema": schemas.response(type)]
        case .json(let type, _): media = ["schema": schemas.schema(type)]
        case .events(let type, let isOptional):
            let data: JSONValue = schemas.response(type)
            media = [
                "schema": ["type": "string"], "x-data-schema": isOptional ? OpenAPISchemas.unionWithNull(data) : data,
            ]
        case .other(let schema): media = ["schema": schema]
        }
        return .object(Dictionary(body.contentTypes.map { ($0, media) }) { first, _ in first })
    }

    /// - Parameter shown: the names to publish for the parameters in `route.path`. OpenAPI treats `/a/{x}` and `/a/{y}`
    ///   as the same path. If `/a/{x}` was added first, `shown` is therefore `["x"]` for both routes.
    private static func input(
        _ route: OpenAPIRoute, _ shown: [String], _ schemas: inout OpenAPISchemas
    ) -> (parameters: [JSONValue], body: JSONValue?) {
        let (schema, members): (TypeSchema?, [String]) = (route.input, parts(of: route.path))
        guard case .structure(let structure)? = schema else {
            let parameters = shown.map { name in
                let member: TypeSchema? = if case .dictionary(_, let value)? = schema { value } else { schema }
                return parameter(name, "path", member ?? .string, isRequired: true, &schemas)
            }
            if route.usesQuery {
                guard parameters.isEmpty, let schema else { return (parameters, nil) }
                return ([parameter(RESTValue.name, "query", schema, isRequired: true, &schemas)], nil)
            }
            guard parameters.isEmpty || schema == nil else { return (parameters, nil) }
            return (parameters, body(schemas.schema(schema), isRequired: true))
        }
        schemas.around = [structure]
        defer { schemas.around = [] }
        var parameters = zip(shown, members).map { shown, name in
            parameter(shown, "path", structure.field(named: name)?.schema ?? .string, isRequired: true, &schemas)
        }
        let placed: [String] = members + route.headerMembers.map(\.member)
        let rest = structure.fields.filter { !placed.contains($0.name) }
        if route.usesQuery {
            parameters += rest.map { field in
                let isRequired = !field.isOptional && RESTValue.element(of: field.schema) == nil
                return parameter(field.name, "query", field.schema, isRequired: isRequired, &schemas)
            }
            return (parameters, nil)
        }
        guard !rest.isEmpty else { return (parameters, nil) }
        let object = placed.isEmpty ? schemas.schema(schema) : schemas.object(structure, without: placed)
        return (parameters, body(object, isRequired: rest.contains { !$0.isOptional }))
    }

    private static func parameter(for header: RESTHeader, of input: TypeSchema?, _ schemas: inout OpenAPISchemas)
        -> JSONValue
    {
        guard case .structure(let structure)? = input, let field = structure.field(named: header.member) else {
            return parameter(header.name, "header", .string, isRequired: false, &schemas)
        }
        let isRequired: Bool = !field.isOptional && RESTValue.element(of: field.schema) == nil
        return parameter(header.name, "header", field.schema, isRequired: isRequired, &schemas)
    }

    /// Describes a parameter. A list of scalars is repeated in a query (`?a=1&a=2`), and has commas in a header. Any
    /// other list or object is described as a string that contains JSON. OpenAPI's `content` field is the standard way
    /// to describe JSON, but the supported client generators cannot handle that field in a query.
    private static func parameter(
        _ name: String, _ location: JSONValue, _ schema: TypeSchema?, isRequired: Bool, _ schemas: inout OpenAPISchemas
    ) -> JSONValue {
        var parameter: [String: JSONValue] = ["name": .string(name), "in": location]
        if isRequired { parameter["required"] = true }
        let isPlain: Bool = RESTValue.isPlain(schema) || location != "path" && RESTValue.element(of: schema) != nil
        let value: JSONValue = schemas.schema(schema)
        let text: JSONValue = ["type": "string", "contentMediaType": "application/json", "contentSchema": value]
        parameter["schema"] = isPlain ? value : text
        return .object(parameter)
    }

    private static func body(_ schema: JSONValue, isRequired: Bool) -> JSONValue {
        ["required": .bool(isRequired), "content": ["application/json": ["schema": schema]]]
    }

    private static let problem: JSONValue = [
        "type": "object",
        "description": "What went wrong (RFC 9457)",
        "required": ["type", "title", "status"], "additionalProperties": true,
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
