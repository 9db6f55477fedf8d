/// A type as a gob stream describes it. Others are named by their numbers.
enum GobType: Sendable {
    case bool, int, uint, float, bytes, string, complex, interface
    /// A type that writes itself, as `time.Time` does: bytes after their count.
    case opaque
    /// - Parameter count: of an array.
    case list(element: Int, count: Int?)
    case map(key: Int, value: Int)
    case structure(GobStructure)
}

/// The fields of a structure, and how Swift calls them.
final class GobStructure: Sendable {
    struct Field: Sendable {
        let name: String
        let type: Int
    }

    let fields: [Field]
    private let places: [String: Int]

    init(_ fields: [(name: String, type: Int)]) {
        self.fields = fields.map { Field(name: GobNames.swift($0.name), type: $0.type) }
        var places: [String: Int] = [:]
        for (place, field) in fields.enumerated() {
            for name in [field.name, GobNames.swift(field.name), GobNames.lowered(field.name)] {
                places[name] = places[name] ?? place
            }
        }
        self.places = places
    }

    /// The place of a field, which most often is the expected one.
    func place(of name: String, expected: Int) -> Int? {
        if expected < fields.count, fields[expected].name == name { return expected }
        return places[name]
    }
}

/// The types of a stream: those that gob knows, and those that it has defined so far.
struct GobTypes: Sendable {
    /// Number of types, and bytes of their definitions, that a stream may define.
    static let maxCount = 4096
    static let maxBytes = 1 << 20
    /// Bounds the search for interfaces, which a peer can cause again with every small message.
    private static let maxSearchedTypes = 256

    static let (bool, int, uint, float, bytes, string, complex, interface) = (1, 2, 3, 4, 5, 6, 7, 8)
    /// Of the first type that a stream defines.
    static let firstID = 64
    private static let known: [GobType?] = [
        nil, .bool, .int, .uint, .float, .bytes, .string, .complex, .interface,
    ]

    private var defined: [Int: GobType] = [:]
    private var definedBytes = 0

    func type(_ id: Int) throws(GobMalformed) -> GobType {
        let type = Self.known.indices.contains(id) ? Self.known[id] : defined[id]
        guard let type else { throw GobMalformed("type \(id) is not defined") }
        return type
    }

    /// Takes the definition of a type.
    mutating func define(_ id: Int, from cursor: inout GobCursor) throws(GobMalformed) {
        let start = cursor.position
        let type = try Self.definition(&cursor)
        guard id >= Self.firstID else { throw GobMalformed("type \(id) cannot be defined") }
        guard defined[id] == nil else { throw GobMalformed("type \(id) is defined twice") }
        definedBytes += cursor.position - start
        guard defined.count < Self.maxCount, definedBytes <= Self.maxBytes else {
            throw GobMalformed("more than \(Self.maxCount) types, or \(Self.maxBytes) bytes of definitions")
        }
        defined[id] = type
    }

    /// Whether a value may contain one whose type it says itself, with definitions of types before it.
    /// The result is also true for a type of more than `maxSearchedTypes` parts, which only costs a scan of its values.
    func containsInterface(_ id: Int) -> Bool {
        var seen: Set<Int> = []
        var open = [id]
        var searched = 0
        while let id = open.popLast() {
            searched += 1
            guard searched <= Self.maxSearchedTypes else { return true }
            guard seen.insert(id).inserted, let type = try? type(id) else { continue }
            switch type {
            case .interface: return true
            case .list(let element, _): open.append(element)
            case .map(let key, let value): open += [key, value]
            case .structure(let structure):
                guard searched + open.count + structure.fields.count <= Self.maxSearchedTypes else { return true }
                open += structure.fields.map(\.type)
            default: break
            }
        }
        return false
    }
}

/// How fields are called in Go, where the first letter of an exported one is in upper case.
enum GobNames {
    /// "userID" is "UserID"; names that Go writes in capitals, such as "id", are "ID".
    static func go(_ name: String) -> String {
        initials.contains(name) ? name.uppercased() : name.prefix(1).uppercased() + name.dropFirst()
    }

    /// "UserID" is "userID", "ID" is "id".
    static func swift(_ name: String) -> String {
        name.contains(where: \.isLowercase) ? lowered(name) : name.lowercased()
    }

    static func lowered(_ name: String) -> String { name.prefix(1).lowercased() + name.dropFirst() }

    /// Of the initialisms in Go's style guide, those that are names of fields.
    private static let initials: Set<String> = [
        "api", "cpu", "db", "dns", "guid", "html", "http", "id", "ip", "json", "sql", "tls", "ttl", "uid", "uri", "url",
        "uuid", "xml",
    ]
}
