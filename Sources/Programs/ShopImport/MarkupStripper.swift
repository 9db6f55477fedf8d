import ApusText

/// Converts the HTML of an exported description to text. It is not a sanitizer: pages still escape the result.
struct MarkupStripper {
    /// The names of the characters from U+00A0 on.
    private static let latin1: String = """
        nbsp iexcl cent pound curren yen brvbar sect uml copy ordf laquo not shy reg macr deg plusmn sup2 sup3 \
        acute micro para middot cedil sup1 ordm raquo frac14 frac12 frac34 iquest Agrave Aacute Acirc Atilde Auml \
        Aring AElig Ccedil Egrave Eacute Ecirc Euml Igrave Iacute Icirc Iuml ETH Ntilde Ograve Oacute Ocirc \
        Otilde Ouml times Oslash Ugrave Uacute Ucirc Uuml Yacute THORN szlig agrave aacute acirc atilde auml \
        aring aelig ccedil egrave eacute ecirc euml igrave iacute icirc iuml eth ntilde ograve oacute ocirc \
        otilde ouml divide oslash ugrave uacute ucirc uuml yacute thorn yuml
        """
    private static let entities: [Substring: Unicode.Scalar] = latin1.split(separator: " ").enumerated().reduce(into: [
        "amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'", "euro": "€", "ndash": "–", "mdash": "—",
        "lsquo": "‘", "rsquo": "’", "ldquo": "“", "rdquo": "”", "bdquo": "„", "hellip": "…", "bull": "•", "trade": "™",
        "oelig": "œ", "OElig": "Œ", "prime": "′", "Prime": "″", "rarr": "→", "le": "≤", "ge": "≥", "minus": "−",
    ]) { $0[$1.element] = Unicode.Scalar(UInt8(0xA0 + $1.offset)) }
    private static let blocks: Set<Substring> = ImportWords.set("p br div ul ol li dt dd tr hr h1 h2 h3 h4 h5 h6")
    private static let inlines: Set<Substring> = ImportWords.set("a b i u em strong span font img sup sub table style")

    private let html: [UInt8]
    private var offset: Int = 0
    private var text: [UInt8] = []
    private var hasMarkup: Bool = false

    private init(_ html: String) {
        self.html = Array(html.utf8)
    }

    /// - Parameter hasEscapedNewlines: whether `\n` stands for a line break and `\\n` for `\n`, as in WooCommerce.
    static func text(of html: String, hasEscapedNewlines: Bool) -> String {
        var stripper = MarkupStripper(html)
        stripper.strip(hasEscapedNewlines: hasEscapedNewlines)
        return stripper.result
    }

    /// Returns the text of a cell that has a common tag or an entity, and any other cell as it is.
    static func text(ifMarkup cell: String) -> String {
        guard cell.utf8.contains(where: { $0 == UInt8(ascii: "<") || $0 == UInt8(ascii: "&") }) else { return cell }
        var stripper = MarkupStripper(cell)
        stripper.strip(hasEscapedNewlines: false)
        return stripper.hasMarkup ? stripper.result : cell
    }

    private var result: String {
        let result = String(decoding: text, as: UTF8.self).trimmed
        // OpenCart stores its HTML escaped. The result begins with "<", so this does not repeat.
        return html.starts(with: "&lt;".utf8) ? Self.text(ifMarkup: result) : result
    }

    private mutating func strip(hasEscapedNewlines: Bool) {
        while offset < html.count {
            let byte = html[offset]
            offset += 1
            if byte == UInt8(ascii: "<"), readTag() { continue }
            if byte == UInt8(ascii: "&"), readEntity() { continue }
            if byte == UInt8(ascii: "\\"), hasEscapedNewlines {
                if skip("\\n") { text += "\\n".utf8 } else { append(skip("n") ? 0x0A : byte) }
            } else {
                append(byte)
            }
        }
    }

    /// Appends a byte. A run of white space becomes one space or line break.
    private mutating func append(_ byte: UInt8) {
        if byte > 0x20 { return text.append(byte) }
        if text.last == 0x20 { text.removeLast() }
        if text.last != 0x0A { text.append(byte == 0x0A ? byte : 0x20) }
    }

    private mutating func readTag() -> Bool {
        if skip("!--") {
            skip(through: "-->")
            return true
        }
        let tag = html[offset...].prefix { $0 != UInt8(ascii: ">") && $0 != UInt8(ascii: "<") }
        let letters = tag.drop { $0 == UInt8(ascii: "/") }.prefix { $0 > UInt8(ascii: "/") && $0 < 0x80 }
        let spelling = String(decoding: letters, as: UTF8.self)
        let name = spelling.lowercased()
        guard name.first?.isLetter == true, html[tag.endIndex...].first == UInt8(ascii: ">") else { return false }
        offset = tag.endIndex + 1
        if name == "script" || name == "style", tag.first != UInt8(ascii: "/") { skip(through: "</\(spelling)>") }
        if name == "td" || name == "th" { append(0x20) }
        if Self.blocks.contains(name[...]) { append(0x0A) }
        if Self.blocks.contains(name[...]) || Self.inlines.contains(name[...]) { hasMarkup = true }
        return true
    }

    private mutating func readEntity() -> Bool {
        guard let end = html[offset...].prefix(10).firstIndex(of: UInt8(ascii: ";")) else { return false }
        let name = Substring(decoding: html[offset..<end], as: UTF8.self)
        var scalar = Self.entities[name]
        if name.first == "#" {
            let isHex = name.lowercased().hasPrefix("#x")
            scalar = UInt32(name.dropFirst(isHex ? 2 : 1), radix: isHex ? 16 : 10).flatMap { Unicode.Scalar($0) }
        }
        guard let scalar else { return false }
        for byte in (scalar == "\u{A0}" ? " " : scalar).utf8 { append(byte) }
        offset = end + 1
        hasMarkup = true
        return true
    }

    private mutating func skip(_ prefix: String) -> Bool {
        guard html[offset...].starts(with: prefix.utf8) else { return false }
        offset += prefix.utf8.count
        return true
    }

    private mutating func skip(through end: String) {
        while offset < html.count, !skip(end) { offset += 1 }
    }
}
