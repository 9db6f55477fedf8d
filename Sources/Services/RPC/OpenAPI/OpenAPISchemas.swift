/// The schemas of a document: structures once under `components`, everything else in place (JSON Schema 2020-12).
struct OpenAPISchemas {
    private(set) var components: [String: JSONValue] = [:]
    private var keys: [TypeSchema.Structure: String] = [:]
    /// The structures around this place, to which a reference may lead.
    var around: [TypeSchema.Structure] = []

    /// - Parameter schema: nil for a type that none can be learned of; then anything is valid.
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
        case .date: ["type": "string", "format": "date-time"]
        case .enumeration(let enumeration): self.enumeration(enumeration)
        case .array(let element): ["type": "array", "items": self.schema(element)]
        case .dictionary(_, let value): ["type": "object", "additionalProperties": self.schema(value)]
        case .structure(let structure): reference(to: key(of: structure))
        case .reference(let name): around.last { $0.name == name }.map { reference(to: key(of: $0)) } ?? [:]
        }
    }

    /// A structure in place, without some of its members.
    mutating func object(_ structure: TypeSchema.Structure, without left: [String]) -> JSONValue {
        let fields = structure.fields.filter { !left.contains($0.name) }
        var schema: [String: JSONValue] = ["type": "object"]
        schema["properties"] = .object(
            Dictionary(fields.map { ($0.name, self.schema($0.schema)) }) { first, _ in first })
        let required = fields.filter { !$0.isOptional }.map { JSONValue.string($0.name) }
        if !required.isEmpty { schema["required"] = .array(required) }
        return .object(schema)
    }

    mutating func add(_ key: String, _ schema: JSONValue) { components[key] = schema }

    func reference(to key: String) -> JSONValue { ["$ref": .string("#/components/schemas/\(key)")] }

    private mutating func key(of structure: TypeSchema.Structure) -> String {
        if let key = keys[structure] { return key }
        let name = structure.name.unicodeScalars.map { $0.isASCII ? String($0) : "_" }.joined()
        // Types of two modules may have one name.
        let key = (1...).lazy.map { $0 == 1 ? name : "\(name)\($0)" }.first { components[$0] == nil }!
        keys[structure] = key
        components[key] = [:]
        around.append(structure)
        components[key] = object(structure, without: [])
        around.removeLast()
        return key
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
        guard case .object(var schema) = schema(enumeration.rawValue), !enumeration.cases.isEmpty else {
            return schema(enumeration.rawValue)
        }
        schema["enum"] = .array(enumeration.cases.map { text in Int64(text).map { .integer($0) } ?? .string(text) })
        if enumeration.rawValue == .string { schema["enum"] = .array(enumeration.cases.map { .string($0) }) }
        return .object(schema)
    }
}
