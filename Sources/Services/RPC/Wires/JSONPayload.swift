import NIOCore

struct JSONPayload: RPCPayload {
    var input: JSONFragment
    /// The field name to use in error messages if the input is a single value, such as the path parameter "id".
    var name: String?
    var isStrict: Bool = true
    /// The names of query parameters that `input` has as "". Only the decoder knows whether that is a value of their type.
    var emptyMembers: Set<String> = []
    /// A query parameter that `input` lacks because it is empty, as in `?limit=`, while its type has no empty value.
    var omittedMember: String?
    /// Whether an empty parameter that is no value of its type counts as absent, like a form's blank field.
    var ignoresEmptyParameters: Bool = false
    /// The request headers that have carried members of the input, and whose names errors use.
    var headers: [RESTHeader] = []
    /// The input's size, for checking the method's size limit. REST calls leave it at 0 to skip that check, because the
    /// host has already limited the HTTP body.
    var byteCount: Int = 0

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if let omittedMember, !ignoresEmptyParameters { throw Problem.emptyParameter(omittedMember) }
        do {
            return try decode(type, from: input)
        } catch let problem as Problem {
            // Inside an object the value fails again, and then the error has its name.
            if let name { return try decode([String: Value].self, from: .object([(name: name, value: input)]))[name]! }
            if let renamed = headers.lazy.compactMap({ $0.renaming(problem) }).first { throw renamed }
            var rest: JSONPayload = self
            let field: String = problem.extensions["field"]?.stringValue ?? ""
            guard rest.emptyMembers.remove(field) != nil else { throw problem }
            guard ignoresEmptyParameters else { throw Problem.emptyParameter(field) }
            rest.input = .object(input.members.filter { $0.name != field })
            return try rest.decode(type)
        }
    }

    private func decode<Value: Decodable>(_ type: Value.Type, from json: JSONFragment) throws -> Value {
        try TypeSchema.listingCases { try JSONCoding.decode(type, from: json.bytes, strictly: isStrict) }
    }

    func encode<Value: Encodable>(_ value: Value) throws -> ByteBuffer {
        if Value.self == NoContent.self { return ByteBuffer(bytes: JSONFragment.null.bytes) }
        return ByteBuffer(bytes: try ResponseJSON.encode(value))
    }
}
