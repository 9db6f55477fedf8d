import ApusPrimitives

/// Splits JSON text into top-level values, which swift-protobuf then decodes. Syntax errors use the messages of Go's
/// `encoding/json`, which the clients of etcd's gateway expect.
struct JSONValueScanner {
    struct SyntaxError: Error, Equatable {
        let message: String

        static let end = SyntaxError(message: "unexpected EOF")
    }

    /// The maximum nesting depth of arrays and objects, the same as in Go's `encoding/json`.
    static let maximumDepth = 10_000

    private let bytes: [UInt8]
    private var position = 0

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// Returns the next value, or nil if only white space remains. The text after that value is not examined yet.
    mutating func next() throws(SyntaxError) -> ArraySlice<UInt8>? {
        skipSpace()
        guard position < bytes.count else { return nil }
        let start = position
        // The stack of open containers: true for an object, false for an array.
        var isObject: [Bool] = []
        repeat {
            if try open(&isObject) { continue }
            try close(&isObject)
        } while !isObject.isEmpty
        return bytes[start..<position]
    }

    /// Reads a scalar, or the start of a container. Returns whether a nested value follows.
    private mutating func open(_ isObject: inout [Bool]) throws(SyntaxError) -> Bool {
        skipSpace()
        switch try peek() {
        case UInt8(ascii: "{"):
            position += 1
            try descend(&isObject, true)
            skipSpace()
            if try peek() == UInt8(ascii: "}") { return false }
            try key()
            return true
        case UInt8(ascii: "["):
            position += 1
            try descend(&isObject, false)
            skipSpace()
            return try peek() != UInt8(ascii: "]")
        case UInt8(ascii: "\""): try string()
        case UInt8(ascii: "t"): try literal("true")
        case UInt8(ascii: "f"): try literal("false")
        case UInt8(ascii: "n"): try literal("null")
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): try number()
        default: throw syntaxError("looking for beginning of value")
        }
        return false
    }

    /// Consumes the closing brackets after a value, and any comma (and key) before the next value.
    private mutating func close(_ isObject: inout [Bool]) throws(SyntaxError) {
        while let inObject = isObject.last {
            skipSpace()
            switch (try peek(), inObject) {
            case (UInt8(ascii: ","), true):
                position += 1
                skipSpace()
                return try key()
            case (UInt8(ascii: ","), false):
                position += 1
                return
            case (UInt8(ascii: "}"), true), (UInt8(ascii: "]"), false):
                position += 1
                isObject.removeLast()
            case (_, true): throw syntaxError("after object key:value pair")
            case (_, false): throw syntaxError("after array element")
            }
        }
    }

    private func descend(_ isObject: inout [Bool], _ object: Bool) throws(SyntaxError) {
        guard isObject.count < Self.maximumDepth else { throw SyntaxError(message: "exceeded max depth") }
        isObject.append(object)
    }

    private mutating func key() throws(SyntaxError) {
        guard try peek() == UInt8(ascii: "\"") else { throw syntaxError("looking for beginning of object key string") }
        try string()
        skipSpace()
        guard try peek() == UInt8(ascii: ":") else { throw syntaxError("after object key") }
        position += 1
    }

    private mutating func string() throws(SyntaxError) {
        position += 1
        while true {
            switch try peek() {
            case UInt8(ascii: "\""):
                position += 1
                return
            case UInt8(ascii: "\\"):
                position += 1
                try escape()
            case 0..<0x20: throw syntaxError("in string literal")
            default: position += 1
            }
        }
    }

    private mutating func escape() throws(SyntaxError) {
        switch try peek() {
        case UInt8(ascii: "b"), UInt8(ascii: "f"), UInt8(ascii: "n"), UInt8(ascii: "r"), UInt8(ascii: "t"),
            UInt8(ascii: "\\"), UInt8(ascii: "/"), UInt8(ascii: "\""):
            position += 1
        case UInt8(ascii: "u"):
            position += 1
            for _ in 0..<4 {
                guard try peek().hexDigit != nil else { throw syntaxError("in \\u hexadecimal character escape") }
                position += 1
            }
        default: throw syntaxError("in string escape code")
        }
    }

    private mutating func literal(_ word: String) throws(SyntaxError) {
        for letter in word.utf8 {
            guard try peek() == letter else {
                throw syntaxError("in literal \(word) (expecting '\(Character(UnicodeScalar(letter)))')")
            }
            position += 1
        }
    }

    private mutating func number() throws(SyntaxError) {
        if bytes[position] == UInt8(ascii: "-") { position += 1 }
        if try peek() == UInt8(ascii: "0") {
            position += 1
        } else {
            try digits("in numeric literal")
        }
        if position < bytes.count, bytes[position] == UInt8(ascii: ".") {
            position += 1
            try digits("after decimal point in numeric literal")
        }
        guard position < bytes.count, bytes[position] | 0x20 == UInt8(ascii: "e") else { return }
        position += 1
        let sign = try peek()
        if sign == UInt8(ascii: "+") || sign == UInt8(ascii: "-") { position += 1 }
        try digits("in exponent of numeric literal")
    }

    private mutating func digits(_ context: String) throws(SyntaxError) {
        guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(try peek()) else { throw syntaxError(context) }
        while position < bytes.count, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(bytes[position]) {
            position += 1
        }
    }

    private mutating func skipSpace() {
        while position < bytes.count, [0x20, 0x09, 0x0A, 0x0D].contains(bytes[position]) { position += 1 }
    }

    private func peek() throws(SyntaxError) -> UInt8 {
        guard position < bytes.count else { throw .end }
        return bytes[position]
    }

    private func syntaxError(_ context: String) -> SyntaxError {
        SyntaxError(message: "invalid character \(Self.quoted(bytes[position])) \(context)")
    }

    /// Quotes a byte as Go's strconv does.
    private static func quoted(_ byte: UInt8) -> String {
        switch byte {
        case UInt8(ascii: "'"): return "'\\''"
        case UInt8(ascii: "\\"): return "'\\\\'"
        case UInt8(ascii: "\n"): return "'\\n'"
        case UInt8(ascii: "\r"): return "'\\r'"
        case UInt8(ascii: "\t"): return "'\\t'"
        case 0x20..<0x7F, 0xA1...0xAC, 0xAE...0xFF: return "'\(Character(UnicodeScalar(byte)))'"
        case 0..<0x80: return "'\\x\([byte].hexDigits)'"
        default: return "'\\u00\([byte].hexDigits)'"
        }
    }
}
