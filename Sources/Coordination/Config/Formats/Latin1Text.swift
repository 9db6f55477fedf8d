import ApusDocuments

/// Reads a properties file that is not Unicode as ISO 8859-1, as Java does, unless it looks like another encoding.
enum Latin1Text {
    private static let leadingSymbols: Set<Unicode.Scalar> = ["¡", "¿", "«", "°", "µ", "´", "·", "\u{A0}"]
    /// Common pairs of non-ASCII characters, other than two lowercase letters.
    private static let pairs: Set<String> = ["ÇÃ", "ÇÕ", "ÄÄ", "ÖÖ", "ÉÉ", "«\u{A0}", "\u{A0}»", "é\u{A0}", "é»"]

    /// - Throws: `.invalid` with the first line, other than a comment, that is implausible in ISO 8859-1.
    static func decode(_ bytes: [UInt8]) throws(ConfigError) -> String {
        let text: String = String(String.UnicodeScalarView(bytes.map(Unicode.Scalar.init)))
        var isContinued: Bool = false
        for (index, line) in text.lines.enumerated() {
            let scalars: [Unicode.Scalar] = Array(line.unicodeScalars.drop { $0 == " " || $0 == "\t" })
            if !isContinued, scalars.first == "#" || scalars.first == "!" { continue }
            isContinued = scalars.last == "\\"
            guard scalars.indices.allSatisfy({ isPlausible(at: $0, in: scalars) }) else {
                throw .invalid(
                    "the text is neither UTF-8 nor ISO 8859-1, but perhaps GBK, Shift JIS or a Windows code page; "
                        + "convert the file, for example with iconv -f GBK -t UTF-8", line: index + 1)
            }
        }
        return text
    }

    /// Western text has single accented letters within ASCII words. Other scripts appear as runs of such letters and
    /// symbols, and other Latin code pages as symbols or capitals within words.
    private static func isPlausible(at index: Int, in line: [Unicode.Scalar]) -> Bool {
        func neighbor(_ offset: Int) -> Unicode.Scalar {
            line.indices.contains(index + offset) ? line[index + offset] : " "
        }
        let (before, scalar, after): (Unicode.Scalar, Unicode.Scalar, Unicode.Scalar) = (
            neighbor(-1), line[index], neighbor(1)
        )
        if scalar.isASCII { return true }
        guard scalar.value >= 0xA0 else { return false }
        if after.isASCII {
            if scalar.value < 0xC0 { return leadingSymbols.contains(scalar) || !("@"..."~").contains(after) }
            return !scalar.properties.isUppercase || !("a"..."z").contains(before)
        }
        let isInWord: Bool = [before, neighbor(2)].contains { $0.isASCII && $0.properties.isAlphabetic }
        let isLowercase: Bool = [scalar, after].allSatisfy { $0.value >= 0xDF && $0 != "÷" }
        return before.isASCII && isInWord && (isLowercase || pairs.contains("\(scalar)\(after)"))
    }
}
