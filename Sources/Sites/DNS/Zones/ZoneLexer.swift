import ApusDocuments

/// Splits a zone file into entries of words (RFC 1035, 5.1).
struct ZoneLexer {
    struct Word {
        /// With its escapes, without its quotes.
        let raw: [UInt8]
        let isQuoted: Bool
        let line: Int

        var text: String { String(decoding: raw, as: UTF8.self) }
        /// For messages.
        var shown: String { "'" + text.unicodeScalars.prefix(80).map { $0.escaped(asASCII: true) }.joined() + "'" }

        /// Its bytes, with `\X` and `\DDD` resolved, in parts between unescaped `separator`s. Nil for a bad escape.
        func unescaped(separator: UInt8? = nil) -> [[UInt8]]? {
            var (parts, rest): ([[UInt8]], _) = ([[]], raw[...])
            while var byte = rest.popFirst() {
                if byte == separator {
                    parts.append([])
                    continue
                }
                if byte == UInt8(ascii: "\\") {
                    guard let next = rest.first else { return nil }
                    let digits = rest.prefix(3).prefix { $0 &- 0x30 < 10 }
                    let value = digits.count == 3 ? UInt8(String(decoding: digits, as: UTF8.self)) : nil
                    guard let escaped = digits.isEmpty ? next : value else { return nil }
                    (byte, rest) = (escaped, rest.dropFirst(max(1, digits.count)))
                }
                parts[parts.count - 1].append(byte)
            }
            return parts
        }
    }

    struct Entry {
        /// Not empty.
        var words: [Word] = []
        /// Its line begins with a space, so that it belongs to the name before.
        var isIndented = false
    }

    private let file: String
    private var rest: Substring.UnicodeScalarView
    private var line = 1

    init(_ text: String, file: String) {
        (rest, self.file) = (text[...].unicodeScalars, file)
    }

    /// Nil at the end.
    mutating func next() throws(PolicyError) -> Entry? {
        var (entry, openedAt, isAtLineStart) = (Entry(), Int?.none, true)
        while let character = rest.first {
            let wasAtLineStart = isAtLineStart
            isAtLineStart = false
            switch character {
            case "\n", "\r":
                if rest.removeFirst() == "\r", rest.first == "\n" { rest.removeFirst() }
                line += 1
                guard openedAt == nil else { continue }
                if !entry.words.isEmpty { return entry }
                (entry.isIndented, isAtLineStart) = (false, true)
            case ";":
                rest = rest.drop { $0 != "\n" && $0 != "\r" }
            case "(":
                if let openedAt { throw error("this '(' is not closed before the next in line \(line)", at: openedAt) }
                openedAt = line
                rest.removeFirst()
            case ")":
                guard openedAt.take() != nil else { throw error("this ')' has no '(' before it", at: line) }
                rest.removeFirst()
            case _ where Self.isSpace(character):
                if wasAtLineStart { entry.isIndented = true }
                rest.removeFirst()
            default:
                entry.words.append(try word())
            }
        }
        if let openedAt { throw error("this '(' is never closed", at: openedAt) }
        return entry.words.isEmpty ? nil : entry
    }

    private mutating func word() throws(PolicyError) -> Word {
        let isQuoted = rest.first == "\""
        if isQuoted { rest.removeFirst() }
        var (raw, isEscaped): ([UInt8], _) = ([], false)
        while let character = rest.first, character != "\n", character != "\r" {
            if !isEscaped, isQuoted, character == "\"" {
                rest.removeFirst()
                return Word(raw: raw, isQuoted: true, line: line)
            }
            if !isQuoted {
                if !isEscaped, Self.isSpace(character) || ";()\"".unicodeScalars.contains(character) { break }
                guard (0x20...0x7E).contains(character.value) else {
                    throw error(
                        "the character \(character.escaped(asASCII: true)) may stand only between straight quotes; "
                            + "international names are written as xn--…", at: line)
                }
            }
            raw += character.utf8
            isEscaped = !isEscaped && character == "\\"
            rest.removeFirst()
        }
        guard !isQuoted else { throw error("a quote is not closed in its line", at: line) }
        return Word(raw: raw, isQuoted: false, line: line)
    }

    /// With the no-break space of what is pasted from a web page.
    private static func isSpace(_ character: Unicode.Scalar) -> Bool {
        character == " " || character == "\t" || character == "\u{A0}"
    }

    private func error(_ message: String, at line: Int) -> PolicyError { PolicyError(message, file: file, line: line) }
}
