/// Decodes any `Decodable` from the tokens of its JSON. It reads the same values as `JSONDecoder`, several times as fast.
///
/// Each reader stands for one value. It links to the reader of the enclosing value, so a path is built only on demand.
final class JSONReader: Decoder {
    /// The step from the enclosing reader to a value.
    enum Step {
        /// The top of the document, or the same value read as another type.
        case same
        case key(any CodingKey)
        case index(Int)
    }

    private struct Member {
        /// The token of its name. That of its value follows.
        let name: Int
        let position: Int
    }

    /// The maximum number of members that a search compares before it uses `membersByName`.
    private static let maxComparisons: Int = 64

    let document: JSONTokens
    let token: Int
    /// Whether the values inside this one are rejected if they have members that their types do not read.
    let isStrict: Bool
    private let parent: JSONReader?
    private let step: Step

    // Accesses never overlap, and exclusivity checks would cost as much as a search.
    /// The member at which the next search begins, since members are usually read in order.
    @exclusivity(unchecked) private var cursor: Member
    /// A bit for each of the first 64 members, set once it was looked up.
    @exclusivity(unchecked) private var asked: UInt64 = 0
    /// The positions of the later members that were looked up.
    @exclusivity(unchecked) private var askedLater: Set<Int>?
    @exclusivity(unchecked) private var isObject: Bool = false
    @exclusivity(unchecked) private var knowsAll: Bool = false
    /// The names that were looked up. They are recorded only to describe an error.
    @exclusivity(unchecked) private var knownNames: Set<String>?
    @exclusivity(unchecked) private var membersByName: [String: Member]?
    private(set) lazy var elementCount: Int = document.children(of: token).count { _ in true }

    init(_ document: JSONTokens, _ token: Int, in parent: JSONReader?, at step: Step, isStrict: Bool) {
        self.document = document
        self.token = token
        self.parent = parent
        self.step = step
        self.isStrict = isStrict
        cursor = Member(name: token + 1, position: 0)
    }

    /// - Throws: `DecodingError` with the path of the value, `Problem` for an unknown member, and the type's own errors.
    static func read<Value: Decodable>(
        _ type: Value.Type, _ document: JSONTokens, _ token: Int, in parent: JSONReader?,
        at step: @autoclosure () -> Step, isStrict: Bool
    ) throws -> Value {
        try document.scalar(
            type, token, at: { path(parent, step()) },
            otherwise: { try JSONReader(document, token, in: parent, at: step(), isStrict: isStrict).read(type) })
    }

    /// Decodes a type that decodes itself.
    private func read<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let value: Value
        do {
            value = try Value(from: self)
        } catch let error as DecodingError {
            // A type may leave the path of its own error empty.
            throw error.mappingPath { $0.isEmpty ? codingPath : $0 }
        }
        if isStrict, isObject, !knowsAll, let name = firstUnknownName() { throw problem(unknown: name, of: type) }
        return value
    }

    // MARK: Decoder

    var codingPath: [any CodingKey] { Self.path(parent, step) }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard document.first(token) == UInt8(ascii: "{") else { throw mismatch([String: Any].self) }
        isObject = true
        return KeyedDecodingContainer(JSONMembers(reader: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard document.first(token) == UInt8(ascii: "[") else { throw mismatch([Any].self) }
        return JSONElements(self)
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer { JSONSingle(reader: self) }

    private func mismatch(_ type: any Any.Type) -> DecodingError {
        document.mismatch(type, token).mappingPath { _ in codingPath }
    }

    private static func path(_ parent: JSONReader?, _ step: Step) -> [any CodingKey] {
        var keys: [any CodingKey] = parent?.codingPath ?? []
        switch step {
        case .same: break
        case .key(let key): keys.append(key)
        case .index(let index): keys.append(PathKey(index))
        }
        return keys
    }

    // MARK: Members

    private var end: Int { document.tokens[token].next }

    /// Returns the token of a member's value.
    func find(_ key: some CodingKey) -> Int? {
        var name: String = key.stringValue
        knownNames?.insert(name)
        var found: Member?
        if membersByName == nil {
            found = name.withUTF8 { name in search(limit: Self.maxComparisons) { document.isName($0, name) } }
        }
        if found == nil, document.tokens[token].hasHashedNames { found = lookUp(name) }
        // As in Go, an exact match wins, because the keys of a dictionary may differ only in case.
        if found == nil, document.isFromGo {
            found = name.withUTF8 { name in search(limit: .max) { document.isNameInAnyCase($0, name) } }
        }
        guard let found else { return nil }
        if found.position < UInt64.bitWidth {
            asked |= 1 << UInt64(found.position)
        } else if isStrict {
            if askedLater == nil { askedLater = [] }
            askedLater?.insert(found.position)
        }
        return found.name + 1
    }

    @inline(__always)
    private func search(limit: Int, _ isWanted: (Int) -> Bool) -> Member? {
        let start: Int = cursor.name
        let end: Int = self.end
        for _ in 0..<limit {
            if cursor.name >= end {
                cursor = Member(name: token + 1, position: 0)
            } else if isWanted(cursor.name) {
                return cursor
            } else {
                cursor = Member(name: document.tokens[cursor.name + 1].next, position: cursor.position + 1)
            }
            if cursor.name == start { break }
        }
        return nil
    }

    /// Finds a member in constant time, and also if its name is in another Unicode normalization form.
    private func lookUp(_ name: String) -> Member? {
        if membersByName == nil {
            var members: [String: Member] = [:]
            for (position, name) in document.names(of: token).enumerated() {
                members[document.string(name)] = Member(name: name, position: position)
            }
            membersByName = members
        }
        return membersByName?[name]
    }

    /// Returns the members that `Key` can name. A type that lists them, such as a dictionary, accepts all of them.
    func keys<Key: CodingKey>() -> [Key] {
        var keys: [Key] = []
        var hasOthers: Bool = false
        for name in document.names(of: token) {
            if let key = Key(stringValue: document.string(name)) { keys.append(key) } else { hasOthers = true }
        }
        if hasOthers {
            for key in keys { _ = find(key) }
        } else {
            knowsAll = true
        }
        return keys
    }

    /// Returns the alphabetically first member that was never looked up.
    private func firstUnknownName() -> String? {
        var first: String?
        var position: Int = 0
        for name in document.names(of: token) {
            let isAsked: Bool =
                position < UInt64.bitWidth ? asked & 1 << UInt64(position) != 0 : askedLater?.contains(position) == true
            position += 1
            if isAsked { continue }
            let text: String = document.string(name)
            first = min(first ?? text, text)
        }
        return first
    }

    /// Decodes the object once more to learn which names its type knows, so that valid input never pays for that.
    @inline(never)
    private func problem<Value: Decodable>(unknown name: String, of type: Value.Type) -> Problem {
        let recorder = JSONReader(document, token, in: parent, at: step, isStrict: false)
        recorder.knownNames = []
        _ = try? Value(from: recorder)
        let known: [String] = recorder.knownNames?.sorted() ?? []
        let path: String = Problem.path(codingPath + [PathKey(name)]) ?? ""
        return Problem(
            "unknown-field", status: 422, title: "Unknown Field", detail: "Unknown member \"\(path)\".",
            extensions: ["field": .string(path), "known": .array(known.prefix(32).map(JSONValue.string))])
    }
}
