import Foundation

/// Decodes the values of calls from the tokens of their JSON, several times as fast as `JSONDecoder`.
///
/// It knows what is usual and refuses members that nobody asks for. Where it fails, `JSONCoding` decodes again: that says what is wrong, and
/// reads what is unusual.
///
/// What Go's `encoding/json` wrote is read by Go's rules: members are found in upper and lower case, those that nobody asks for are skipped,
/// and what is `null` or left out is zero. Nobody decodes that again, so that errors say what is wrong.
final class JSONReader: Decoder {
    final class Document {
        let text: [UInt8]
        let tokens: [JSONToken]
        /// Set for text that Go wrote.
        let zeros: (any ZeroValues.Type)?
        var isFromGo: Bool { zeros != nil }
        /// Set for what `JSONDecoder` may accept although this type does not: whoever asked may have swallowed the error.
        private(set) var isUnusual = false

        init(_ text: [UInt8], zeros: (any ZeroValues.Type)? = nil) throws {
            self.text = text
            self.zeros = zeros
            tokens = try text.withUnsafeBufferPointer { try JSONScanner.tokens(of: $0) }
        }

        func unusual(_ reason: String = "it does not fit its type.") -> any Error {
            isUnusual = true
            return isFromGo ? DecodingError.invalid(reason) : Failure()
        }

        func misfit(_ type: any Any.Type) -> any Error { isFromGo ? DecodingError.misfit(type) : Failure() }
    }

    /// Costs less than an error that says what is wrong.
    private struct Failure: Error {}

    let document: Document
    let token: Int
    /// The member at which the next search begins: mostly it is asked for next.
    private var cursor: (name: Int, place: Int)
    /// Of the first 64 members: those that were asked for.
    private var asked: UInt64 = 0
    private var isObject = false
    private var knowsAll = false

    init(_ document: Document, _ token: Int) {
        self.document = document
        self.token = token
        cursor = (token + 1, 0)
    }

    /// - Returns: nil when `JSONCoding` should decode.
    static func decode<Value: Decodable>(_ type: Value.Type, from text: [UInt8]) -> Value? {
        guard let document = try? Document(text), let value = try? read(type, document, 0), !document.isUnusual else {
            return nil
        }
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

    /// Whether there are members that nobody asked for.
    private var hasOthers: Bool {
        var (name, place) = (token + 1, 0)
        while name < end {
            if place >= 64 || asked & 1 << UInt64(place) == 0 { return true }
            name = document.tokens[name + 1].next
            place += 1
        }
        return false
    }

    // MARK: Members

    /// The token of a member's value.
    func find(_ key: some CodingKey) -> Int? {
        var name = key.stringValue
        return name.withUTF8 { name in
            // In another case only when there is none in this one, as Go does it: keys of a dictionary may differ in nothing else.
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
                if cursor.place < 64 { asked |= 1 << UInt64(cursor.place) }
                return cursor.name + 1
            } else {
                cursor = (document.tokens[cursor.name + 1].next, cursor.place + 1)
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

    // MARK: Decoder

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
