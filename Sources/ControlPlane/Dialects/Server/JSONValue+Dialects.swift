import ApusJSON

extension JSONValue {
    /// - Throws: `Problem` 400 with line and column.
    init(parsing bytes: [UInt8]) throws {
        self = try JSONCoding.decode(JSONValue.self, from: bytes)
    }

    static func int(_ value: some BinaryInteger) -> JSONValue { .integer(Int64(clamping: value)) }

    static func strings(_ values: [String]) -> JSONValue { .array(values.map(JSONValue.string)) }

    static func strings(_ values: [String: String]) -> JSONValue { .object(values.mapValues(JSONValue.string)) }

    /// The encoded JSON, with members sorted by name. Encoding fails only for a non-finite number, and gives `null`.
    var bytes: [UInt8] { (try? JSONCoding.encodeQuickly(self)) ?? Array("null".utf8) }

    var text: String { String(decoding: bytes, as: UTF8.self) }

    var members: [String: JSONValue] {
        if case .object(let members) = self { members } else { [:] }
    }

    var elements: [JSONValue] {
        if case .array(let elements) = self { elements } else { [] }
    }

    var scalarText: String? {
        switch self {
        case .string(let text): text
        case .integer(let value): String(value)
        case .number(let value): String(value)
        case .bool(let value): String(value)
        case .null, .array, .object: nil
        }
    }

    /// A member of an object; `.null` stands for an absent one.
    subscript(name: String) -> JSONValue {
        get { members[name] ?? .null }
        set {
            var members = members
            self = .null  // leaves one reference, so that the dictionary is not copied
            if case .null = newValue { members.removeValue(forKey: name) } else { members[name] = newValue }
            self = .object(members)
        }
    }
}
