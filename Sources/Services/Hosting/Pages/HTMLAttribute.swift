import ApusText

/// The value of an attribute while `HTMLWriter` writes it. A browser reads some values as URLs, scripts or styles.
struct HTMLAttribute {
    private enum Kind {
        case plain, url, script, style, document
    }

    private static let urlNames: Set<[UInt8]> = Set(
        ["action", "background", "cite", "data", "formaction", "href", "ping", "poster", "src", "xlink:href"].map {
            Array($0.utf8)
        })
    private static let safeSchemes: [String] = ["http", "https", "mailto", "tel"]

    /// Nil if the value has no quotes.
    let quote: UInt8?
    /// The position of the value in the output.
    let start: Int
    private var kind: Kind
    /// The start of a URL in lowercase, for as long as it may be a scheme.
    private var scheme: [UInt8]? = []
    private var hasLiteral: Bool = false
    private var hasText: Bool = false
    /// Whether text follows the first slash of a path. If it is empty, a second slash would begin a host name.
    private var hasTextAtRoot: Bool = false
    private var hasUnsafeScheme: Bool = false

    /// - Parameter name: in lowercase.
    init(name: [UInt8], quote: UInt8?, start: Int) {
        self.quote = quote
        self.start = start
        kind =
            if Self.urlNames.contains(name) {
                .url
            } else if name.starts(with: "on".utf8) {
                .script
            } else if name.elementsEqual("style".utf8) {
                .style
            } else if name.elementsEqual("srcdoc".utf8) {
                .document
            } else {
                .plain
            }
    }

    /// Returns text in the language of the value. It still has to be escaped as HTML.
    func encoded(_ text: String) -> String {
        switch kind {
        case .plain: text
        case .url: hasLiteral ? URLCoding.escape(text) : text
        case .script: Self.script(text)
        case .style: Self.style(text)
        case .document: ("\(text)" as HTML).text
        }
    }

    mutating func read(literal byte: UInt8) {
        guard kind == .url else { return }
        if byte > 0x20 { hasLiteral = true }
        readScheme(byte)
    }

    mutating func read(text: String, after output: [UInt8]) {
        guard kind == .url else { return }
        if hasLiteral, output[start...].elementsEqual("/".utf8) { hasTextAtRoot = true }
        hasText = true
        for byte in text.utf8 where scheme != nil { readScheme(byte) }
    }

    /// Returns whether text has made the complete value a URL that runs a script, or has turned a path into a host.
    func isUnsafe(in output: [UInt8]) -> Bool {
        hasUnsafeScheme || hasTextAtRoot && output[start...].starts(with: "//".utf8)
    }

    private mutating func readScheme(_ byte: UInt8) {
        // Browsers ignore spaces and control characters before a scheme, and tabs and line breaks within it.
        guard scheme != nil, byte > 0x20 else { return }
        if HTMLWriter.isNameByte(byte) || byte == UInt8(ascii: "+") || byte == UInt8(ascii: ".") {
            scheme?.append(HTMLWriter.lowercased(byte))
            return
        }
        if byte == UInt8(ascii: ":") {
            let name: String = String(decoding: scheme ?? [], as: UTF8.self)
            hasUnsafeScheme = hasText && !Self.safeSchemes.contains(name)
            if name == "javascript" { kind = .script }
        }
        scheme = nil
    }

    /// Escapes text for a string of JavaScript or JSON. Outside of a string, the result is at most one name.
    static func script(_ text: String) -> String {
        text.utf16.map { unit in
            let isPlain: Bool = unit < 0x80 && unit != 0x2D && HTMLWriter.isNameByte(UInt8(unit))
            if isPlain { return String(Unicode.Scalar(UInt8(unit))) }
            return "\\u" + String(0x1_0000 + Int(unit), radix: 16).dropFirst()
        }.joined()
    }

    /// Escapes text for CSS. Names, numbers and colours such as `#fff` keep their meaning.
    static func style(_ text: String) -> String {
        text.unicodeScalars.map { scalar in
            let isPlain: Bool =
                !scalar.isASCII || HTMLWriter.isNameByte(UInt8(scalar.value)) || "#%., ".unicodeScalars.contains(scalar)
            return isPlain ? String(scalar) : "\\\(String(scalar.value, radix: 16)) "
        }.joined()
    }
}
