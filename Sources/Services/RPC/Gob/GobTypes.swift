/// A type as a gob stream describes it. It refers to other types by ID.
enum GobType: Sendable {
    case bool, int, uint, float, bytes, string, complex, interface
    /// A Go type that marshals itself, such as `time.Time`. Its values are sent as length-prefixed bytes.
    case opaque
    /// A Go array or slice. `count` is the fixed length of an array, and nil for a slice.
    case list(element: Int, count: Int?)
    case map(key: Int, value: Int)
    case structure(GobStructure)
}

/// The fields of a Go struct, with their names converted to Swift's spelling.
final class GobStructure: Sendable {
    struct Field: Sendable {
        let name: String
        let type: Int
    }

    let fields: [Field]
    private let indices: [String: Int]

    init(_ fields: [(name: String, type: Int)]) {
        self.fields = fields.map { Field(name: GobNames.swift($0.name), type: $0.type) }
        var indices: [String: Int] = [:]
        for (index, field) in fields.enumerated() {
            for name in [field.name, GobNames.swift(field.name), GobNames.lowered(field.name)] {
                indices[name] = indices[name] ?? index
            }
        }
        self.indices = indices
    }

    func index(of name: String, expected: Int) -> Int? {
        if expected < fields.count, fields[expected].name == name { return expected }
        return indices[name]
    }
}

/// The types of a stream: gob's built-in ones, and those that the stream has defined so far.
struct GobTypes: Sendable {
    /// The limits on the number of types that a stream defines, and on the total size of their definitions.
    static let maxCount = 4096
    static let maxBytes = 1 << 20
    /// The maximum number of types that `containsInterface` visits. It limits the CPU time that one message can cost.
    private static let maxSearchedTypes = 256

    static let (bool, int, uint, float, bytes, string, complex, interface) = (1, 2, 3, 4, 5, 6, 7, 8)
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

    /// Returns whether a value of this type may contain a Go interface. Gob can define new types inside an interface
    /// value, so the caller must scan such values for definitions. If the search exceeds `maxSearchedTypes`, the
    /// result is true, which at worst causes a needless scan.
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

/// Converts field names between Swift and Go, where an exported name begins with a capital.
enum GobNames {
    /// Converts "userID" to "UserID", and an initialism such as "id" to "ID".
    static func go(_ name: String) -> String {
        initials.contains(name) ? name.uppercased() : name.prefix(1).uppercased() + name.dropFirst()
    }

    /// Converts "UserID" to "userID", and "ID" to "id".
    static func swift(_ name: String) -> String {
        name.contains(where: \.isLowercase) ? lowered(name) : name.lowercased()
    }

    static func lowered(_ name: String) -> String { name.prefix(1).lowercased() + name.dropFirst() }

    /// Common initialisms in field names, from Go's style guide.
    private static let initials: Set<String> = [
        "api", "cpu", "db", "dns", "guid", "html", "http", "id", "ip", "json", "sql", "tls", "ttl", "uid", "uri", "url",
        "uuid", "xml",
    ]
}
