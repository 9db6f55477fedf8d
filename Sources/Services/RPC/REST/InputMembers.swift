/// The members that the input of a request can have, and the checks that none of them is dropped.
///
/// Each member has one place: the path, a header, the query or the body. Elsewhere it may only be repeated. To read it from there
/// would be unsafe, because caches ignore the body of a GET, and some proxies remove that of a DELETE.
package struct InputMembers: Sendable {
    typealias Member = (name: String, value: JSONFragment)

    /// Nil if the schema cannot be inferred.
    let schema: TypeSchema?
    /// The type of the input's coding keys, which also has the members that the schema lacks; nil if any name is a key.
    private let keys: (any CodingKey.Type)?

    package init(of type: any Decodable.Type) {
        schema = try? TypeSchema.of(type)
        keys = KeyProbe.keys(of: type).flatMap { $0.init(stringValue: "\0") == nil ? $0 : nil }
    }

    /// Describes an input that is a single value, such as a number or a list, as one member.
    init(name: String, schema: TypeSchema) {
        let field = TypeSchema.Field(name: name, number: 1, schema: schema, isOptional: false)
        self.schema = .structure(TypeSchema.Structure(name: name, fields: [field]))
        keys = nil
    }

    /// The members that the schema names.
    var fields: [TypeSchema.Field] { if case .structure(let structure)? = schema { structure.fields } else { [] } }

    func schema(of name: String) -> TypeSchema? { RESTValue.member(name, of: schema) }

    /// Returns whether null differs from leaving this member out. A query then has its name without an equals sign.
    func distinguishesNull(_ name: String) -> Bool { fields.contains { $0.form == .nullablePatch && $0.name == name } }

    /// Returns whether the input declares this member. A dictionary declares none.
    func declares(_ name: String) -> Bool {
        fields.contains { $0.name == name } || keys?.init(stringValue: name) != nil
    }

    /// Returns whether the input may read this member.
    func mayRead(_ name: String) -> Bool { schema == nil || schema(of: name) != nil || declares(name) }

    func query(_ text: String) -> RESTQuery { RESTQuery(text) { schema(of: $0) != nil || declares($0) } }

    /// Returns the values of one parameter, for a route that reads its query by hand.
    ///
    /// - Throws: `Problem` 422 if its name has a suffix.
    package static func values(of name: String, inQuery text: String) throws -> [String] {
        try RESTQuery(text) { $0 == name }.parameters.filter { $0.name == name }.map { parameter in
            if parameter.suffix.isEmpty { return parameter.value ?? "" }
            throw Problem.unprocessable("\"\(name)\" must be sent in the form \(name)=VALUE.", field: name)
        }
    }

    /// Checks the query of a request whose input is its body, which may be empty.
    ///
    /// - Throws: `Problem` 422 for a member that the body lacks or contradicts, and 400 for a body that is not JSON.
    package func check(query text: String, besideBody body: some Collection<UInt8>) throws {
        let json: JSONFragment = body.isEmpty ? .null : JSONFragment(accepted: try JSONCoding.checked(body)[...])
        try check(query(text), besideBody: json.members)
    }

    /// - Parameter members: those of the body and the path.
    func check(_ query: RESTQuery, besideBody members: [Member]) throws {
        for (name, parameters) in query.groups where declares(name) {
            let value: JSONFragment? = try? RESTQuery.json(of: parameters, as: schema(of: name), skipsEmpty: false)
            guard let value, Self.isSame(value, as: members.first(where: { $0.name == name })?.value) else {
                throw Problem.unprocessable("\"\(name)\" must be sent in the body, not in the query.", field: name)
            }
        }
        try rejectMisspellings(in: query, besides: members)
    }

    /// Rejects an unknown parameter that was probably meant as a member which the request lacks: `owner_id` for
    /// `ownerID`, or `id` for `ids`.
    func rejectMisspellings(in query: RESTQuery, besides members: [Member]) throws {
        let unknown: [String] = query.parameters.map(\.name).filter { !declares($0) }
        guard !unknown.isEmpty else { return }
        let stems: [[UInt8]] = unknown.map(Self.stem)
        for field in fields where !members.contains(where: { $0.name == field.name }) {
            guard case let stem = Self.stem(field.name), !stem.isEmpty, let index = stems.firstIndex(of: stem) else {
                continue
            }
            throw Problem.unprocessable(
                "Unknown parameter \"\(unknown[index])\". Did you mean \"\(field.name)\"?", field: unknown[index])
        }
    }

    /// Returns whether a value that was sent in the wrong place equals the one that is read. A missing one counts as null.
    static func isSame(_ sent: JSONFragment, as read: JSONFragment?) -> Bool {
        guard let read else { return sent.isNull }
        if sent.string ?? sent.source == read.string ?? read.source { return true }
        let values: [JSONValue] = [sent, read].compactMap {
            try? JSONCoding.decode(JSONValue.self, from: $0.bytes)
        }
        return values.count == 2 && values[0] == values[1]
    }

    /// Returns a name in lowercase, without separators and without the "s" of a plural.
    private static func stem(_ name: String) -> [UInt8] {
        let letters: [UInt8] = name.lowercased().utf8.filter { !"_- ".utf8.contains($0) }
        return letters.last == UInt8(ascii: "s") ? letters.dropLast() : letters
    }
}

/// A decoder that finds the coding keys of a type, by throwing them as soon as the type asks for its members.
private struct KeyProbe: Decoder {
    private struct Finding: Error {
        var keys: (any CodingKey.Type)?
    }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    static func keys(of type: any Decodable.Type) -> (any CodingKey.Type)? {
        do {
            _ = try type.init(from: Self())
            return nil
        } catch {
            return (error as? Finding)?.keys
        }
    }

    func container<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> { throw Finding(keys: type) }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Finding() }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw Finding() }
}
