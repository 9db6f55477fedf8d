/// The tokenizer of PromQL. Every method first skips whitespace and comments.
package struct QueryScanner {
    private let bytes: [UInt8]
    var index = 0

    package init(_ text: String) { bytes = Array(text.utf8) }

    /// Advances to the next token, and returns its offset.
    mutating func start() -> Int {
        while index < bytes.count {
            if bytes[index] == UInt8(ascii: "#") {
                index = bytes[index...].firstIndex(of: 0x0A) ?? bytes.count
            } else if [0x20, 0x09, 0x0A, 0x0D].contains(bytes[index]) {
                index += 1
            } else {
                break
            }
        }
        return index
    }

    mutating func peek() -> UInt8? { start() < bytes.count ? bytes[index] : nil }

    mutating func skip(_ symbol: String) -> Bool {
        let first = start()
        guard bytes[first...].starts(with: symbol.utf8) else { return false }
        index += symbol.utf8.count
        return true
    }

    /// Skips a keyword, ignoring case.
    mutating func skip(keyword: String) -> Bool {
        let before = start()
        if name()?.lowercased() == keyword { return true }
        index = before
        return false
    }

    mutating func expect(_ symbol: String, _ expected: String? = nil) throws(QueryError) {
        guard skip(symbol) else { throw unexpected(expected ?? "'\(symbol)'") }
    }

    /// Reads a keyword, or the name of a metric, a label or a function.
    mutating func name() -> String? {
        guard peek()?.isDigit == false else { return nil }
        let name = take { $0.isWordPart || $0 == UInt8(ascii: ":") }
        return name.isEmpty ? nil : name
    }

    mutating func labelName() throws(QueryError) -> String {
        let before = start()
        if let name = name(), Labels.isLabelName(name) { return name }
        index = before
        if let name = try string(), !name.isEmpty { return name }
        index = before
        throw unexpected("the name of a label")
    }

    /// Reads a number, or a duration as its number of seconds.
    mutating func number() throws(QueryError) -> Double? {
        if skip(keyword: "inf") { return .infinity }
        if skip(keyword: "nan") { return .nan }
        guard let first = peek(), first.isDigit || first == UInt8(ascii: ".") else { return nil }
        let before = index
        var text = take { $0.isWordPart || $0 == UInt8(ascii: ".") }.lowercased()
        if text.hasSuffix("e"), !text.hasPrefix("0x"), index < bytes.count, "+-".utf8.contains(bytes[index]) {
            index += 1
            text += String(Unicode.Scalar(bytes[index - 1])) + take(while: \.isDigit)
        }
        if let duration = PrometheusDuration.milliseconds(text) { return Double(duration) / 1000 }
        if !text.hasSuffix("_"), !text.contains("__") { text.removeAll { $0 == "_" } }
        if text.hasPrefix("0"), let octal = Int64(text, radix: 8) { return Double(octal) }
        if let value = Double(text), value.isFinite { return value }
        throw error("'\(text)' is not a number or a duration", at: before)
    }

    mutating func string() throws(QueryError) -> String? {
        guard let quote = peek(), "\"'`".utf8.contains(quote) else { return nil }
        let (before, isRaw) = (index, quote == UInt8(ascii: "`"))
        var text: [UInt8] = []
        index += 1
        while index < bytes.count, isRaw || bytes[index] != 0x0A {
            let byte = bytes[index]
            index += 1
            if byte == quote { return String(decoding: text, as: UTF8.self) }
            text += byte == UInt8(ascii: "\\") && !isRaw ? try escape(in: quote) : [byte]
        }
        throw error("the string has no end", at: before)
    }

    /// Parses the string literal at the start of `text`, in Go's and PromQL's syntax.
    package static func literal(startOf text: String) throws(QueryError) -> String? {
        var scanner = QueryScanner(text)
        return try scanner.string()
    }

    private mutating func escape(in quote: UInt8) throws(QueryError) -> [UInt8] {
        let simple: [Unicode.Scalar: UInt8] = ["a": 7, "b": 8, "f": 12, "n": 10, "r": 13, "t": 9, "v": 11, "\\": 92]
        let letter = Unicode.Scalar(index < bytes.count ? bytes[index] : 0)
        if let byte = letter.value == quote ? quote : simple[letter] {
            index += 1
            return [byte]
        }
        let count = ["x": 2, "u": 4, "U": 8][letter]
        let digits = bytes.dropFirst(index + (count == nil ? 0 : 1)).prefix(count ?? 3)
        if digits.count == count ?? 3, digits.allSatisfy(\.isWordPart),
            let value = UInt32(String(decoding: digits, as: UTF8.self), radix: count == nil ? 8 : 16),
            let result = digits.count > 3
                ? Unicode.Scalar(value).map({ Array($0.utf8) }) : UInt8(exactly: value).map({ [$0] })
        {
            index = digits.endIndex
            return result
        }
        throw error(#"unknown escape sequence; write \\ for a backslash"#, at: index - 1)
    }

    private mutating func take(while fits: (UInt8) -> Bool) -> String {
        let taken = bytes[index...].prefix(while: fits)
        index += taken.count
        return String(decoding: taken, as: UTF8.self)
    }

    mutating func unexpected(_ expected: String, hint: String = "") -> QueryError {
        let first = start()
        let rest = String(decoding: bytes[first...].prefix(40), as: UTF8.self).unicodeScalars
        guard let scalar = rest.first else { return error("expected \(expected), found the end", at: index) }
        let word = rest.prefix { $0.isASCII && (UInt8($0.value).isWordPart || $0 == ".") }
        let shown = ["\"", "'"].contains(scalar) ? String(scalar) : scalar.escaped(asASCII: true)
        return error("expected \(expected), found '\(word.isEmpty ? shown : String(word))'\(hint)", at: index)
    }

    func error(_ message: String, at offset: Int) -> QueryError {
        // An error at the end of the input is reported on the last line that has text.
        let before = bytes[..<min(offset, (bytes.lastIndex { $0 > 0x20 } ?? -1) + 1)]
        let column = before.count - (before.lastIndex(of: 0x0A) ?? -1)
        return QueryError(.invalid, message, at: .init(line: before.count { $0 == 0x0A } + 1, column: column))
    }
}
