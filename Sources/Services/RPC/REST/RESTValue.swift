/// Values in paths and queries, where JSON is without its quotes.
enum RESTValue {
    /// The query parameter of an input without members.
    static let name = "value"

    /// Whether one of its values is written as plain text; others are written as JSON.
    static func isPlain(_ schema: TypeSchema?) -> Bool {
        switch schema {
        case .bool, .integer, .float, .double, .string, .bytes, .date, .decimal, .enumeration, nil: true
        case .array, .dictionary, .structure, .reference, .json: false
        }
    }

    /// The elements of a list that is written as one parameter for each.
    static func element(of schema: TypeSchema?) -> TypeSchema? {
        guard case .array(let element)? = schema, isPlain(element) else { return nil }
        return element
    }

    /// Returns whether an empty parameter is a value, or an element of a list. Otherwise it is absent.
    static func canBeEmpty(_ schema: TypeSchema?) -> Bool {
        [.string, .bytes, nil].contains(element(of: schema) ?? schema)
    }

    /// What does not fit becomes a string, which the type then refuses with the name of the field.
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

    /// What `json` reads again. A string among any JSON keeps its quotes: without them "1" would be a number.
    static func text(_ json: JSONFragment, as schema: TypeSchema?) -> String {
        schema == .json ? json.source : json.string ?? json.source
    }

    static func member(_ name: String, of schema: TypeSchema?) -> TypeSchema? {
        switch schema {
        case .structure(let structure): structure.field(named: name)?.schema
        case .dictionary(_, let value): value
        default: nil
        }
    }
}
