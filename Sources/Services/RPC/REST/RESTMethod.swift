import ApusText
import Foundation
package import NIOCore

/// Serves an RPC method over REST, building the method's input from the request's path, query and body.
package struct RESTMethod: Sendable {
    let handler: RPCHandler
    /// The path template. Routers and OpenAPI treat `/a/{x}` and `/a/{y}` as the same path. If one RPC method declares
    /// `/a/{x}` and a later one declares `/a/{y}`, both use `/a/{x}`.
    package private(set) var path: String
    package private(set) var pathNames: [String]
    private let call: @Sendable (any RPCPayload) async throws -> ByteBuffer
    private let schema: TypeSchema?

    init?(_ handler: RPCHandler) {
        guard case .unary(let call) = handler.body else { return nil }
        self.call = call
        self.handler = handler
        path = handler.signature.route.path
        pathNames = handler.signature.route.members
        schema = try? TypeSchema.of(handler.input)
        guard case .structure(let structure)? = schema else { return }
        for name in pathNames {
            precondition(
                structure.field(named: name) != nil,
                "the path of \(handler.signature.name) names {\(name)}, which \(structure.name) does not have")
        }
    }

    package static func all(of services: [RPCService]) -> [RESTMethod] {
        var first: [[String?]: RESTMethod] = [:]
        return services.flatMap(\.handlers).compactMap { handler in
            guard var method = RESTMethod(handler) else { return nil }
            let shape: [String?] = method.route.segments.map { if case .text(let text) = $0 { text } else { nil } }
            if let first = first[shape] {
                (method.path, method.pathNames) = (first.path, first.pathNames)
            } else {
                first[shape] = method
            }
            return method
        }
    }

    /// The HTTP method, in upper case.
    package var method: String { route.method }

    package var hasBody: Bool { !route.usesQuery }

    var route: RPCRoute { handler.signature.route }

    /// - Parameters:
    ///   - path: the values of `pathNames`, decoded.
    ///   - query: the raw query string.
    ///   - body: JSON; an empty body counts as an empty object.
    /// - Returns: JSON; nil when the method returns `NoContent`.
    /// - Throws: a `Problem` that names the invalid input field, or the handler's error.
    package func answer(path: [String], query: String, body: ByteBuffer) async throws -> ByteBuffer? {
        let result = try await call(try input(path, query, body))
        return handler.output == NoContent.self ? nil : result
    }

    private func input(_ path: [String], _ query: String, _ body: ByteBuffer) throws -> JSONPayload {
        let given = zip(route.members, path).map { (name: $0, value: $1) }
        guard hasMembers else {
            if let (_, value) = given.first {
                return JSONPayload(input: RESTValue.json(value, as: schema), name: pathNames[0])
            }
            guard route.usesQuery else { return JSONPayload(input: try Self.checked(body)) }
            return JSONPayload(input: try single(Self.pairs(query)), name: RESTValue.name)
        }
        let members = given.map { (name: $0.name, value: RESTValue.json($0.value, as: field($0.name))) }
        guard route.usesQuery else {
            let others: [(name: String, value: JSONFragment)] = try self.members(of: body).filter {
                try !repeats(path, $0.name, $0.value.isNull ? "" : $0.value.string ?? $0.value.source)
            }
            return JSONPayload(input: .object(members + others))
        }
        let pairs: [(name: String, value: String)] = try Self.pairs(query).filter {
            try !repeats(path, $0.name, $0.value) && (!$0.value.isEmpty || RESTValue.canBeEmpty(field($0.name)))
        }
        // Allow unknown query parameters, because links and proxies add their own, such as `utm_source`.
        var payload = JSONPayload(input: .object(members + (try self.members(pairs))), isStrict: false)
        if case .structure? = schema { payload.emptyMembers = Set(pairs.filter(\.value.isEmpty).map(\.name)) }
        return payload
    }

    /// Returns whether the query or body field `name` is also a path parameter. Throws if the two values conflict.
    private func repeats(_ path: [String], _ name: String, _ value: @autoclosure () -> String) throws -> Bool {
        guard let index = route.members.firstIndex(of: name) else { return false }
        let (text, given): (String, String) = (value(), path[index])
        // Compare UUIDs ignoring case: Swift writes them in upper case, and most other languages in lower case.
        let isSameID: Bool = UUID(uuidString: text)?.uuidString == given.uppercased()
        if text.isEmpty || text == given || isSameID { return true }
        throw Problem.unprocessable("\"\(name)\" differs from its value in the path.", field: name)
    }

    private var hasMembers: Bool {
        switch schema {
        case .structure, .dictionary, .reference, nil: true
        default: false
        }
    }

    private func field(_ name: String) -> TypeSchema? { RESTValue.member(name, of: schema) }

    // MARK: The query

    /// Reads an input that has no properties, such as a number or a list, from the query parameter "value".
    private func single(_ pairs: [(name: String, value: String)]) throws -> JSONFragment {
        let values: [String] = pairs.filter { $0.name == RESTValue.name }.map(\.value)
        return try value(RESTValue.name, values.filter { !$0.isEmpty || RESTValue.canBeEmpty(schema) }, as: schema)
    }

    private func members(_ pairs: [(name: String, value: String)]) throws -> [(name: String, value: JSONFragment)] {
        var (names, values): ([String], [String: [String]]) = ([], [:])
        for (name, value) in pairs {
            // If a query parameter is not a field in `schema`, keep only its first value. Otherwise, an unrelated
            // parameter that is repeated, as in `?ref=a&ref=b`, would fail the request.
            if values[name] != nil, schema != nil, field(name) == nil { continue }
            if values[name] == nil { names.append(name) }
            values[name, default: []].append(value)
        }
        var members = try names.map { (name: $0, value: try value($0, values[$0]!, as: field($0))) }
        // A client sends an empty list by omitting its query parameter, so fill in `[]` for missing required lists.
        if case .structure(let structure)? = schema {
            for field in structure.fields
            where !field.isOptional && RESTValue.element(of: field.schema) != nil && values[field.name] == nil
                && !route.members.contains(field.name)
            {
                members.append((field.name, .array([])))
            }
        }
        return members
    }

    private func value(_ name: String, _ values: [String], as schema: TypeSchema?) throws -> JSONFragment {
        if let element = RESTValue.element(of: schema) {
            return .array(values.map { RESTValue.json($0, as: element) })
        }
        guard let value = values.first else { throw Problem.unprocessable("\"\(name)\" is missing.", field: name) }
        guard values.count == 1 else {
            throw Problem.unprocessable("\"\(name)\" is given \(values.count) times.", field: name)
        }
        return RESTValue.json(value, as: schema)
    }

    private static func pairs(_ query: String) -> [(name: String, value: String)] {
        query.split(separator: "&").map { pair in
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map {
                URLCoding.decodeField(Array($0.utf8)) ?? $0.replacingOccurrences(of: "+", with: " ")
            }
            return (parts[0], parts.count > 1 ? parts[1] : "")
        }
    }

    // MARK: The body

    private func members(of body: ByteBuffer) throws -> [(name: String, value: JSONFragment)] {
        guard body.readableBytes > 0 else { return [] }
        let json = try Self.checked(body)
        guard json.isObject else { throw Problem.unprocessable("The body must be an object.") }
        return json.members
    }

    private static func checked(_ body: ByteBuffer) throws -> JSONFragment {
        JSONFragment(accepted: try JSONCoding.checked(body.readableBytesView)[...])
    }
}
