/// Converts between JSON values and text in a URL's path or query. For example, the JSON `"abc"` is `abc` in a URL.
enum RESTValue {
    /// The query parameter for an RPC input that has no field names to use, such as a number or a list: `?value=42`.
    static let name = "value"

    static func isPlain(_ schema: TypeSchema?) -> Bool {
        switch schema {
        case .bool, .integer, .float, .double, .string, .bytes, .date, .decimal, .enumeration, nil: true
        case .array, .byteArray, .dictionary, .structure, .reference, .json: false
        case .nullable(let wrapped): isPlain(wrapped)
        }
    }

    /// Returns the element schema if `schema` is a list of scalars, which a query writes as `?a=1&a=2`; otherwise nil.
    static func element(of schema: TypeSchema?) -> TypeSchema? {
        guard case .array(let element)? = schema, isPlain(element) else { return nil }
        return element.nonNull
    }

    /// Returns whether an empty query parameter (`?a=`) is a valid value of `schema`.
    static func canBeEmpty(_ schema: TypeSchema?) -> Bool {
        [.string, .bytes, nil].contains(element(of: schema) ?? schema)
    }

    /// Converts a path or query value to JSON. Text that does not fit `schema` becomes a JSON string, so that the
    /// decoder rejects it later with an error that names the field.
    static func json(_ text: String, as schema: TypeSchema?) -> JSONFragment {
        let type = if case .enumeration(let enumeration)? = schema { enumeration.rawValue } else { schema }
        switch type {
        case .string, .bytes, .date, nil: return JSONFragment(string: text)
        default: break
        }
        guard let json = JSONFragment(checking: text) else { return JSONFragment(string: text) }
        let fits =
            switch type {
            case .bool: text == "true" || text == "false"
            case .integer, .float, .double, .decimal: json.isNumber && json.bytes.count == text.utf8.count
            default: true
            }
        return fits ? json : JSONFragment(string: text)
    }

    /// Appends the same bytes as `json(_:as:)` returns. Ordinary text and whole numbers need no allocation.
    static func appendJSON(_ text: UnsafeBufferPointer<UInt8>, as schema: TypeSchema, to output: inout [UInt8]) {
        let quote = UInt8(ascii: "\"")
        let digits: ClosedRange<UInt8> = UInt8(ascii: "0")...UInt8(ascii: "9")
        switch schema {
        case .string where text.allSatisfy { (0x20...0x7E).contains($0) && $0 != quote && $0 != UInt8(ascii: "\\") }:
            output.append(quote)
            output += text
            output.append(quote)
        case .integer
        where (1...18).contains(text.count) && text.allSatisfy(digits.contains)
            && (text.count == 1 || text[0] != digits.lowerBound):
            output += text
        default: output += json(String(decoding: text, as: UTF8.self), as: schema).bytes
        }
    }

    /// Converts JSON to a path or query value. Strings lose their quotes, except where the schema allows any JSON:
    /// there the receiver needs the quotes to distinguish the string "1" from the number 1.
    static func text(_ json: JSONFragment, as schema: TypeSchema?) -> String {
        schema == .json ? json.source : json.string ?? json.source
    }

    static func member(_ name: String, of schema: TypeSchema?) -> TypeSchema? {
        switch schema {
        case .structure(let structure): structure.field(named: name)?.schema
        case .dictionary(_, let value): value.nonNull
        default: nil
        }
    }
}
