/// A text that `JSONScanner` has accepted, with its tokens and the rules by which its values are read.
final class JSONTokens {
    /// A sequence of the elements of an array, or of the member names of an object, as indexes of tokens.
    struct Children: Sequence, IteratorProtocol {
        fileprivate let tokens: [JSONToken]
        fileprivate let end: Int
        /// The distance from a child to its value: 1 for a name, and 0 for an element.
        fileprivate let valueOffset: Int
        fileprivate var child: Int

        mutating func next() -> Int? {
            guard child < end else { return nil }
            defer { child = tokens[child + valueOffset].next }
            return child
        }
    }

    let text: [UInt8]
    let tokens: [JSONToken]
    /// Set for text from Go's `encoding/json`. Its names match in any case, and `null` or missing values are zero.
    let zeros: (any ZeroValues.Type)?
    /// Whether the text was read from storage; see `JulianDates`.
    let isStored: Bool

    init(_ text: [UInt8], zeros: (any ZeroValues.Type)? = nil, isStored: Bool = false) throws(JSONScanner.Malformed) {
        self.text = text
        self.zeros = zeros
        self.isStored = isStored
        tokens = try text.withUnsafeBufferPointer { (text) throws(JSONScanner.Malformed) in
            try JSONScanner.tokens(of: text)
        }
    }

    var isFromGo: Bool { zeros != nil }

    func children(of array: Int) -> Children {
        Children(tokens: tokens, end: tokens[array].next, valueOffset: 0, child: array + 1)
    }

    func names(of object: Int) -> Children {
        Children(tokens: tokens, end: tokens[object].next, valueOffset: 1, child: object + 1)
    }

    func first(_ token: Int) -> UInt8 { text[tokens[token].start] }

    func isNull(_ token: Int) -> Bool { first(token) == UInt8(ascii: "n") }

    func isName(_ token: Int, _ name: UnsafeBufferPointer<UInt8>) -> Bool {
        let found = tokens[token]
        if found.isEscaped { return string(token).utf8.elementsEqual(name) }
        let start = found.start + 1
        guard found.end - 1 - start == name.count else { return false }
        for index in 0..<name.count where text[start + index] != name[index] { return false }
        return true
    }

    /// Compares names ignoring ASCII case. It assumes that Go's field names are ASCII without escapes.
    func isNameInAnyCase(_ token: Int, _ name: UnsafeBufferPointer<UInt8>) -> Bool {
        let found = text[tokens[token].start + 1..<tokens[token].end - 1]
        return found.count == name.count && zip(found, name).allSatisfy { Self.lowered($0) == Self.lowered($1) }
    }

    private static func lowered(_ byte: UInt8) -> UInt8 {
        (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
    }

    func string(_ token: Int) -> String {
        let token = tokens[token]
        return text.withUnsafeBufferPointer { text in
            let content = UnsafeBufferPointer(rebasing: text[token.start + 1..<token.end - 1])
            return token.isEscaped
                ? String(decoding: JSONString.content(content), as: UTF8.self)
                : String(decoding: content, as: UTF8.self)
        }
    }
}
