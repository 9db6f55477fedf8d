import ApusCoordination
import ApusDocuments
import ApusText
import Foundation

/// The format of `java.util.Properties`, with Spring's `#---` between documents.
struct PropertiesFile {
    struct Document {
        let items: [LocatedItem]
        let lastLine: Int
    }

    private typealias Scalars = ArraySlice<Unicode.Scalar>

    private let lines: [Substring]
    private let checksPasting: Bool

    /// - Parameter checksPasting: rejects characters that look like spaces or separators, but are part of a key or value.
    init(_ text: String, checksPasting: Bool = false) {
        lines = text.lines
        self.checksPasting = checksPasting
    }

    /// Returns at least one document.
    func documents() throws(ConfigError) -> [Document] {
        var (documents, items) = ([Document](), [LocatedItem]())
        var rest = lines.map { Scalars($0.unicodeScalars.drop(while: Self.isBlank)) }[...]
        while var part = rest.popFirst() {
            if isSeparator(at: rest.startIndex - 1) {
                documents.append(Document(items: exchange(&items, with: []), lastLine: rest.startIndex - 1))
            }
            guard let first = part.first, first != "#", first != "!" else { continue }
            let start = rest.startIndex
            var whole = Scalars()
            while part.reversed().prefix(while: { $0 == "\\" }).count % 2 == 1 {
                whole += part.dropLast()
                part = rest.popFirst() ?? []
                try checkEdge(part.first, line: rest.startIndex)
            }
            items.append(LocatedItem(item: try item(whole + part, line: start), lines: start...rest.startIndex))
        }
        documents.append(Document(items: items, lastLine: lines.count))
        for document in documents { try document.items.checkKeys() }
        return documents
    }

    /// Whether a line separates documents. Next to a comment with the same prefix, `#---` is only a comment.
    private func isSeparator(at index: Int) -> Bool {
        let line = lines[index]
        guard line.hasPrefix("#---") || line.hasPrefix("!---"), line.dropFirst(4).allSatisfy(\.isWhitespace) else {
            return false
        }
        return lines[..<index].last?.first != line.first && lines[index...].dropFirst().first?.first != line.first
    }

    /// Returns the text with one item changed, added or (nil) removed. Keeps comments, order and conditional documents.
    func setting(_ key: String, to value: String?) throws(ConfigError) -> String {
        var lines = lines
        let new = value.map { [Self.line(key, $0)[...]] } ?? []
        let all = try documents()
        let general = all.filter { !$0.items.contains(where: \.item.isCondition) }
        let edited = general.isEmpty ? [all[0]] : general
        let matches: [LocatedItem] = edited.flatMap(\.items).filter { $0.item.key == key }
        if !matches.isEmpty {
            // An earlier occurrence would take effect if only the last were removed.
            for old in matches.suffix(value == nil ? matches.count : 1).reversed() {
                lines.replaceSubrange(old.lines.lowerBound - 1..<old.lines.upperBound, with: new)
            }
        } else if value == nil {
            throw ConfigError(.notFound, "no such key", key: key)
        } else if key.contains("=") || key.trimmed != key {
            throw .invalid("a key has no = and no blanks at its ends; give key and value separately")
        } else {
            let end = edited[0].lastLine
            // A backslash at the very end would join the new line to the last.
            lines.insert(contentsOf: (lines[..<end].last?.last == "\\" ? [""] : []) + new, at: end)
        }
        return lines.map { $0 + "\n" }.joined()
    }

    /// Formats an item in ASCII, which reads the same as ISO 8859-1 and as UTF-8.
    static func line(_ key: String, _ value: String) -> String {
        escaped(key, marks: "\\ =:#!") + (value.utf8.first == 0x20 ? "=\\" : "=") + escaped(value, marks: "\\")
    }

    private static func escaped(_ text: String, marks: String) -> String {
        text.utf16.map { unit in
            switch unit {
            case 0x09: #"\t"#
            case 0x0A: #"\n"#
            case 0x20..<0x7F: (marks.utf16.contains(unit) ? "\\" : "") + String(Unicode.Scalar(UInt8(unit)))
            default: String(format: "\\u%04X", unit)
            }
        }.joined()
    }

    private func checkEdge(_ scalar: Unicode.Scalar?, line: Int) throws(ConfigError) {
        guard checksPasting, let scalar, scalar.isUnusualBlank else { return }
        let escape: String = Self.escaped(String(scalar), marks: "")
        throw .invalid("\(scalar.spelledOut) would become part of the value; remove it, or write \(escape)", line: line)
    }

    private func item(_ text: Scalars, line: Int) throws(ConfigError) -> ConfigItem {
        var rest = text
        while let next = rest.first, next != "=", next != ":", !Self.isBlank(next) {
            rest = rest.dropFirst(next == "\\" ? 2 : 1)
        }
        let key = Self.unescaped(text[..<rest.startIndex])
        rest = rest.drop(while: Self.isBlank)
        if checksPasting,
            let wide = text.prefix(rest.startIndex - text.startIndex + 1).first(where: "：＝".unicodeScalars.contains)
        {
            throw .invalid("the full-width \(wide) does not end a key; write = instead", line: line)
        }
        if rest.first == "=" || rest.first == ":" { rest = rest.dropFirst().drop(while: Self.isBlank) }
        try checkEdge(rest.first, line: line)
        try checkEdge(rest.last { !Self.isBlank($0) }, line: line)
        guard let key, let value = Self.unescaped(rest) else {
            throw .invalid(
                #"\u needs the four hexadecimal digits of a character; write a backslash as \\"#, line: line, key: key)
        }
        try ConfigError.checkMarks(in: key, line: line)
        try ConfigError.checkMarks(in: value, line: line)
        return ConfigItem(key: key, value: value)
    }

    private static func unescaped(_ text: Scalars) -> String? {
        var (rest, units) = (text, [UInt16]())
        while let scalar = rest.popFirst() {
            guard scalar == "\\", let letter = rest.popFirst() else {
                units += scalar.utf16
                continue
            }
            guard letter == "u" else {
                units += (controls[letter] ?? letter).utf16
                continue
            }
            let digits = rest.prefix(4).filter(\.properties.isASCIIHexDigit).map(Character.init)
            guard digits.count == 4, let unit = UInt16(String(digits), radix: 16) else { return nil }
            units.append(unit)
            rest.removeFirst(4)
        }
        return String(validating: units, as: UTF16.self)
    }

    private static let controls: [Unicode.Scalar: Unicode.Scalar] = ["t": "\t", "n": "\n", "r": "\r", "f": "\u{C}"]

    private static func isBlank(_ scalar: Unicode.Scalar) -> Bool {
        scalar == " " || scalar == "\t" || scalar == "\u{C}"
    }
}
