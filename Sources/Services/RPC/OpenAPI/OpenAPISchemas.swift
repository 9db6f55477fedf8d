/// A document's schemas (JSON Schema 2020-12). Structures and enums go under `components`, and the rest is inline.
///
/// Requests and responses differ in their nulls: a request may have null for an optional member, which a response leaves
/// out. A structure has one component for both, so its definition depends on where the document uses it.
struct OpenAPISchemas {
    private enum Use { case request, response }

    private(set) var components: [String: JSONValue] = [:]
    private var keys: [TypeSchema: String] = [:]
    /// The uses of each component so far.
    private var uses: [TypeSchema: Set<Use>] = [:]
    private var currentUse: Use = .request
    /// The names that a new component cannot use. `problem` is reserved for the schema of error responses. The other
    /// initial names would clash with names that the code generator openapi-python-client uses.
    private var names: UniqueNames = UniqueNames(taken: ["problem", "client", "file", "response", "unset"])
    /// The structures that are currently being described, outermost first. A recursive `.reference` is looked up here.
    var around: [TypeSchema.Structure] = []

    /// Converts the schema of a response, as `schema` does for a request.
    mutating func response(_ schema: TypeSchema?) -> JSONValue {
        currentUse = .response
        defer { currentUse = .request }
        return self.schema(schema)
    }

    /// Converts `schema` to JSON Schema. If `schema` is nil, the result allows any JSON value.
    mutating func schema(_ schema: TypeSchema?) -> JSONValue {
        switch schema {
        case nil, .json: [:]
        case .bool: ["type": "boolean"]
        case .integer(let bits, let isSigned): Self.integer(bits, isSigned)
        case .float: ["type": "number", "format": "float"]
        case .double: ["type": "number", "format": "double"]
        case .decimal: ["type": "number"]
        case .string: ["type": "string"]
        case .bytes: ["type": "string", "contentEncoding": "base64"]
        case .byteArray: self.schema(.array(.integer(bits: 8, isSigned: false)))
        case .date: ["type": "string", "format": "date-time"]
        case .enumeration(let enumeration): self.enumeration(enumeration)
        case .array(let element): ["type": "array", "items": self.schema(element)]
        case .dictionary(_, let value): ["type": "object", "additionalProperties": self.schema(value)]
        case .structure(let structure): self.structure(structure)
        case .reference(let name): around.last { $0.name == name }.map { self.structure($0) } ?? [:]
        case .nullable(let wrapped): Self.allowingNull(self.schema(wrapped))
        }
    }

    /// Returns a schema that also allows null.
    static func allowingNull(_ schema: JSONValue) -> JSONValue {
        guard case .object(var members) = schema, let type = members["type"] else { return unionWithNull(schema) }
        members["type"] = [type, "null"]
        return .object(members)
    }

    /// Returns "this schema, or the constant null". Apple's swift-openapi-generator mishandles the more usual spellings
    /// with `type: null` or `anyOf`.
    static func unionWithNull(_ schema: JSONValue) -> JSONValue {
        // The empty schema allows null already, and `oneOf` rejects a value that matches twice.
        schema == [:] ? schema : ["oneOf": [schema, ["enum": .array([.null])]]]
    }

    /// Returns the inline schema of a request's structure, omitting the fields whose names are in `left`.
    mutating func object(_ structure: TypeSchema.Structure, without left: [String]) -> JSONValue {
        object(of: structure.fields.filter { !left.contains($0.name) }, uses: [.request])
    }

    private mutating func object(of fields: [TypeSchema.Field], uses: Set<Use>) -> JSONValue {
        var schema: [String: JSONValue] = ["type": "object"]
        schema["properties"] = .object(
            Dictionary(fields.map { ($0.name, property($0, uses: uses)) }) { first, _ in first })
        let required: [TypeSchema.Field] = fields.filter {
            !$0.isOptional || $0.form == .nullable && uses.contains(.response)
        }
        if !required.isEmpty { schema["required"] = .array(required.map { .string($0.name) }) }
        return .object(schema)
    }

    private mutating func property(_ field: TypeSchema.Field, uses: Set<Use>) -> JSONValue {
        let value: JSONValue = schema(field.schema)
        switch field.form {
        case .nullable, .nullablePatch: return Self.allowingNull(value)
        case .patch: return value
        case .plain:
            // A reference can allow null only in a union, which a generated Swift client wraps in an enum. That is not
            // worth it where leaving the member out means the same.
            guard field.isOptional, uses.contains(.request), case .object(let members) = value, members["$ref"] == nil
            else { return value }
            return Self.allowingNull(value)
        }
    }

    mutating func add(_ key: String, _ schema: JSONValue) { components[key] = schema }

    func reference(to key: String) -> JSONValue { ["$ref": .string("#/components/schemas/\(key)")] }

    /// Returns a `$ref` to the component for `schema`. It calls `define` to build that component when a request
    /// or a response first uses it.
    private mutating func component(_ schema: TypeSchema, _ name: String, define: (inout Self, Set<Use>) -> JSONValue)
        -> JSONValue
    {
        // `names.take` appends a number if the name is in use, since types in different modules may share a name.
        let key: String = keys[schema] ?? names.take(name.unicodeScalars.map { $0.isASCII ? String($0) : "_" }.joined())
        keys[schema] = key
        if uses[schema, default: []].insert(currentUse).inserted {
            let definition: JSONValue = define(&self, uses[schema, default: []])
            components[key] = definition
        }
        return reference(to: key)
    }

    private mutating func structure(_ structure: TypeSchema.Structure) -> JSONValue {
        around.append(structure)
        defer { around.removeLast() }
        return component(.structure(structure), structure.name) { $0.object(of: structure.fields, uses: $1) }
    }

    private static func integer(_ bits: Int, _ isSigned: Bool) -> JSONValue {
        var schema: [String: JSONValue] = ["type": "integer"]
        if isSigned && bits >= 32 { schema["format"] = .string("int\(bits)") }
        if !isSigned { schema["minimum"] = 0 }
        if bits < 32 {
            let isHalf = isSigned ? 1 : 0
            schema["maximum"] = .integer(1 << (bits - isHalf) - 1)
            if isSigned { schema["minimum"] = .integer(-1 << (bits - 1)) }
        }
        return .object(schema)
    }

    private mutating func enumeration(_ enumeration: TypeSchema.Enumeration) -> JSONValue {
        let isText: Bool = enumeration.rawValue == .string
        let values: [JSONValue] =
            isText
            ? enumeration.cases.map { .string($0) } : enumeration.cases.compactMap { Int64($0) }.map { .integer($0) }
        guard !values.isEmpty, values.count == enumeration.cases.count else { return schema(enumeration.rawValue) }
        let definition: JSONValue = ["type": .string(isText ? "string" : "integer"), "enum": .array(values)]
        return component(.enumeration(enumeration), enumeration.name) { _, _ in definition }
    }
}

/// Makes names unique by appending a number. It ignores case and punctuation, as OpenAPI client generators do.
struct UniqueNames {
    var taken: Set<String> = []

    mutating func take(_ name: String) -> String {
        let plain: String = name.lowercased().filter { $0.isLetter || $0.isNumber }
        var number: Int = 1
        while !taken.insert(number == 1 ? plain : "\(plain)\(number)").inserted { number += 1 }
        return number == 1 ? name : "\(name)\(number)"
    }
}
