/// Builds a REST request by mapping the input to the path, query, headers and body. `RESTMethod` does the reverse.
struct RESTCall {
    private let route: RPCRoute
    private let schema: TypeSchema?
    private let json: JSONFragment
    private let hasMembers: Bool
    private let members: [InputMembers.Member]

    private init<Input: Encodable>(_ route: RPCRoute, _ input: Input) throws {
        let json = try JSONFragment(encoding: input)
        self.route = route
        self.json = json
        schema = (Input.self as? any Decodable.Type).flatMap { try? TypeSchema.of($0) }
        hasMembers = json.isObject && schema != .json
        members = hasMembers ? json.members : route.members.prefix(1).map { (name: $0, value: json) }
    }

    /// Returns the request for a call.
    /// - Throws: `EncodingError`; `Problem` 400 if a path parameter has no value, or a header cannot carry its value.
    static func request(_ signature: RPCSignature, _ input: some Encodable) throws -> ServiceRequest {
        try RESTCall(signature.route, input).request()
    }

    /// Returns the percent-encoded path of a call, whatever the other members of the input are.
    /// - Throws: `EncodingError`; `Problem` 400 if a path parameter has no value.
    static func path(of signature: RPCSignature, _ input: some Encodable) throws -> String {
        try RESTCall(signature.route, input).path()
    }

    /// Returns a successful response with a body that is the JSON of a whole `Reply`. It leaves an error unchanged.
    ///
    /// - Throws: `Problem` 502 if the body is not JSON.
    static func wrappingInReply(_ response: ServiceResponse) throws -> ServiceResponse {
        guard response.status < 400 else { return response }
        let ofHost: Set<String> = RESTHeader.framing.union(["content-type", "date", "server"])
        let headers: [ReplyHeader] = response.headers.filter { !ofHost.contains($0.name.lowercased()) }
            .map { ReplyHeader(name: $0.name, value: $0.value) }
        var members: [InputMembers.Member] = try [
            ("status", JSONFragment(encoding: response.status)), ("headers", JSONFragment(encoding: headers)),
        ]
        if !response.body.isEmpty, RESTOutput.carriesBody(response.status) {
            do {
                members.append(("body", JSONFragment(accepted: try JSONCoding.checked(response.body)[...])))
            } catch {
                throw Problem.undecodable(error)
            }
        }
        return ServiceResponse(
            status: response.status, headers: response.headers, body: Array(JSONFragment.object(members).bytes),
            instance: response.instance)
    }

    private func request() throws -> ServiceRequest {
        var request = ServiceRequest(route.method, try path())
        for header in route.headers {
            guard let value = value(of: header.member) else {
                guard field(header.member)?.form == .nullablePatch,
                    members.contains(where: { $0.name == header.member })
                else { continue }
                throw Problem.badRequest("The header \(header.name) cannot carry null.", field: header.member)
            }
            request.headers.append((header.name, try header.text(value, as: schema(of: header.member))))
        }
        let placed: [String] = route.members + route.headers.map(\.member)
        let rest = members.filter { !placed.contains($0.name) }
        if route.usesQuery {
            let pairs = hasMembers ? rest : route.members.isEmpty ? [(name: RESTValue.name, value: json)] : []
            let query = pairs.flatMap { Self.pairs($0, $1, schema(of: $0), field($0)) }
            if !query.isEmpty { request.path += "?" + query.joined(separator: "&") }
        } else if hasMembers {
            request.body = Array(JSONFragment.object(rest).bytes)
        } else if route.members.isEmpty {
            request.body = Array(json.bytes)
        }
        return request
    }

    private func path() throws -> String {
        let segments: [String] = try route.segments.map { segment in
            switch segment {
            case .text(let text): return ServiceRequest.pathSegment(text)
            case .member(let name):
                guard let value = value(of: name), case let text = RESTValue.text(value, as: schema(of: name)),
                    !text.isEmpty
                else { throw Problem.badRequest("\"\(name)\" is part of the path: it must not be empty.", field: name) }
                return ServiceRequest.pathSegment(text)
            }
        }
        return "/" + segments.joined(separator: "/")
    }

    /// Returns nil for a member that is absent or null.
    private func value(of name: String) -> JSONFragment? {
        members.first { $0.name == name && !$0.value.isNull }?.value
    }

    private func schema(of name: String) -> TypeSchema? { hasMembers ? RESTValue.member(name, of: schema) : schema }

    private func field(_ name: String) -> TypeSchema.Field? {
        guard case .structure(let structure)? = schema else { return nil }
        return structure.field(named: name)
    }

    /// Returns the `name=value` query pairs for a value. A list of scalars becomes a repeated parameter.
    private static func pairs(_ name: String, _ value: JSONFragment, _ schema: TypeSchema?, _ field: TypeSchema.Field?)
        -> [String]
    {
        if value.isNull { return field?.form == .nullablePatch ? [ServiceRequest.pathSegment(name)] : [] }
        let element = RESTValue.element(of: schema)
        // To omit an optional list would send nil, which often means "all".
        if element != nil, field?.isOptional == true, value.elements.isEmpty {
            return [ServiceRequest.pathSegment(name + "[]")]
        }
        return (element == nil ? [value] : value.elements).map {
            "\(ServiceRequest.pathSegment(name))=\(ServiceRequest.pathSegment(RESTValue.text($0, as: element ?? schema)))"
        }
    }
}
