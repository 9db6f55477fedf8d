/// Decodes values from the tokens of their JSON, several times as fast as `JSONDecoder`.
///
/// It handles only common input, and rejects unknown members. If it fails, `JSONCoding` falls back to `JSONDecoder`,
/// which accepts the rest or gives a precise error.
///
/// Text from Go's `encoding/json` follows Go's rules: names match in any case, unknown members are skipped, and `null`
/// or missing ones are zero. There is no fallback for it, so its errors are descriptive.
final class JSONReader: Decoder {
    final class Document {
        let text: [UInt8]
        let tokens: [JSONToken]
        /// Set for text that Go wrote.
        let zeros: (any ZeroValues.Type)?
        var isFromGo: Bool { zeros != nil }
        let isStored: Bool
        /// Set if the input needs the fallback. A flag is needed because the decoded type may swallow the error.
        private(set) var isUnusual = false

        init(_ text: [UInt8], zeros: (any ZeroValues.Type)? = nil, isStored: Bool = false) throws {
            self.text = text
            self.isStored = isStored
            self.zeros = zeros
            tokens = try text.withUnsafeBufferPointer { try JSONScanner.tokens(of: $0) }
        }

        func unusual(_ reason: String = "it does not fit its type.") -> any Error {
            isUnusual = true
            return isFromGo ? DecodingError.invalid(reason) : Failure()
        }

        func misfit(_ type: any Any.Type) -> any Error { isFromGo ? DecodingError.misfit(type) : Failure() }
    }

    /// Cheaper than a descriptive error.
    private struct Failure: Error {}

    let document: Document
    let token: Int
    /// The member at which the next search begins, since members are usually read in order.
    private var cursor: (name: Int, index: Int)
    /// A bit for each of the first 64 members, set once it was looked up.
    private var asked: UInt64 = 0
    private var isObject = false
    private var knowsAll = false

    init(_ document: Document, _ token: Int) {
        self.document = document
        self.token = token
        cursor = (token + 1, 0)
    }

    /// - Returns: nil if the caller should fall back to `JSONDecoder`.
    static func decode<Value: Decodable>(_ type: Value.Type, from text: [UInt8], isStored: Bool = false) -> Value? {
        guard let document = try? Document(text, isStored: isStored), let value = try? read(type, document, 0),
            !document.isUnusual
        else { return nil }
        return value
    }

    static func read<Value: Decodable>(_ type: Value.Type, _ document: Document, _ token: Int) throws -> Value {
        if document.isFromGo && document.isNull(token) {
            guard let zero = try? document.zeros?.zero(type) else {
                throw DecodingError.valueNotFound(type, .init(codingPath: [], debugDescription: "null"))
            }
            return zero
        }
        if let value = try document.scalar(type, token) { return value }
        let reader = JSONReader(document, token)
        let value = try Value(from: reader)
        if reader.isObject && !reader.knowsAll && !document.isFromGo && reader.hasOthers { throw Failure() }
        return value
    }

    private var end: Int { document.tokens[token].next }

    /// Whether the object has members that were never looked up.
    private var hasOthers: Bool {
        var (name, index) = (token + 1, 0)
        while name < end {
            if index >= 64 || asked & 1 << UInt64(index) == 0 { return true }
            name = document.tokens[name + 1].next
            index += 1
        }
        return false
    }

    /// The token of a member's value.
    func find(_ key: some CodingKey) -> Int? {
        var name = key.stringValue
        return name.withUTF8 { name in
            // As in Go, an exact match wins, because the keys of a dictionary may differ only in case.
            find { document.isName($0, name) }
                ?? (document.isFromGo ? find { document.isNameInAnyCase($0, name) } : nil)
        }
    }

    @inline(__always)
    private func find(_ isWanted: (Int) -> Bool) -> Int? {
        let start = cursor
        repeat {
            if cursor.name >= end {
                cursor = (token + 1, 0)
                if cursor.name >= end { return nil }
            } else if isWanted(cursor.name) {
                if cursor.index < 64 { asked |= 1 << UInt64(cursor.index) }
                return cursor.name + 1
            } else {
                cursor = (document.tokens[cursor.name + 1].next, cursor.index + 1)
            }
        } while cursor.name != start.name
        return nil
    }

    func names() -> [String] {
        knowsAll = true
        var (names, name) = ([String](), token + 1)
        while name < end {
            names.append(document.string(name))
            name = document.tokens[name + 1].next
        }
        return names
    }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard document.first(token) == UInt8(ascii: "{") else { throw document.misfit([String: Never].self) }
        isObject = true
        return KeyedDecodingContainer(JSONMembers(reader: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard document.first(token) == UInt8(ascii: "[") else { throw document.misfit([Never].self) }
        return JSONElements(document, token)
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer { JSONSingle(reader: self) }
}
