import ApusTesting
import Testing

/// Sends requests to an application, and expects each response to be as its OpenAPI document describes it.
struct DocumentedClient {
    private let app: TestApp
    private let document: JSONValue

    init(_ app: TestApp) async throws {
        self.app = app
        document = try await app.request(.get, "/openapi.json").decode()
    }

    /// - Parameter route: a method and a target, such as `GET /api/tags`.
    @discardableResult
    func send(
        _ route: String, _ body: String? = nil, token: String? = nil, expecting status: Int = 200,
        at location: SourceLocation = #_sourceLocation
    ) async throws -> TestResponse {
        let words = route.split(separator: " ").map(String.init)
        let response = try await app.request(
            try #require(.init(words[0])), words[1], headers: token.map { [.authorization: "Token \($0)"] } ?? [:],
            body: body)
        try #require(response.status == status, "\(response.text)", sourceLocation: location)

        let responses = try members(of: operation(words[0], words[1])["responses"])
        let described = try #require(responses["\(status)"] ?? (status >= 400 ? responses["default"] : nil))
        if let json = members(of: members(of: described)["content"])["application/json"] {
            let schema = members(of: json)["schema"]
            #expect(matches(try response.decode(), schema), "\(response.text)", sourceLocation: location)
        } else {
            #expect(response.body.isEmpty, sourceLocation: location)
        }
        return response
    }

    private func operation(_ method: String, _ target: String) throws -> [String: JSONValue] {
        let segments = target.prefix { $0 != "?" }.split(separator: "/")
        let paths = members(of: members(of: document)["paths"])
        // A brace sorts after all letters, so a literal segment wins over a parameter.
        let path = paths.keys.sorted().first { path in
            path.split(separator: "/").elementsEqual(segments) { $0 == $1 || $0.hasPrefix("{") }
        }
        return members(of: members(of: paths[try #require(path)])[method.lowercased()])
    }

    /// Checks types, nulls and required members, and rejects a member that the schema lacks.
    private func matches(_ value: JSONValue, _ schema: JSONValue?) -> Bool {
        let schema = members(of: schema)
        if let name = schema["$ref"]?.stringValue?.split(separator: "/").last {
            let components = members(of: members(of: members(of: document)["components"])["schemas"])
            return matches(value, components[String(name)])
        }
        let types = elements(of: schema["type"])
        switch value {
        case .object(let given):
            let properties = members(of: schema["properties"])
            let hasRequired = elements(of: schema["required"]).allSatisfy { given[$0.stringValue ?? ""] != nil }
            return types.contains("object") && hasRequired
                && given.allSatisfy { matches($0.value, properties[$0.key] ?? schema["additionalProperties"]) }
        case .array(let given): return types.contains("array") && given.allSatisfy { matches($0, schema["items"]) }
        case .null: return types.contains("null")
        case .string: return types.contains("string")
        case .integer: return types.contains("integer")
        case .bool: return types.contains("boolean")
        default: return types.contains("number")
        }
    }

    private func members(of value: JSONValue?) -> [String: JSONValue] {
        if case .object(let members)? = value { members } else { [:] }
    }

    private func elements(of value: JSONValue?) -> [JSONValue] {
        if case .array(let elements)? = value { elements } else { value.map { [$0] } ?? [] }
    }
}
