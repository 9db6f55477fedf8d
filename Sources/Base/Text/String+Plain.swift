extension StringProtocol {
    /// The normal form of typed text, in which equal text compares equal whichever keyboard or source it came from.
    ///
    /// It applies Unicode NFC, and maps every blank to a space, every hyphen and minus sign to `-`, and every decimal
    /// digit to ASCII. It removes layout marks (byte-order mark, soft hyphen, direction), and keeps line breaks,
    /// letters and emoji. Apply it before any check of length, equality or format.
    ///
    /// The work is linear in the size: in text of more than 8 KiB, a run of combining marks is split by U+034F after every
    /// 128 marks before it is normalized.
    public var plain: String {
        if utf8.allSatisfy({ $0 < 0x80 && $0 != 0x09 }) { return String(self) }
        return mapped(Plain.scalar).nfc
    }

    /// A stricter `plain` for machine-readable text: identifiers, numbers, addresses and codes.
    ///
    /// It also applies NFKC (which folds full-width letters and ligatures), maps every dash to `-` and every apostrophe
    /// to `'`, removes joiners, and trims. Long runs of combining marks are split in text of any size.
    public var plainCode: String {
        if utf8.allSatisfy({ $0 < 0x80 && $0 != 0x09 }) { return trimmed }
        // Each mapping leaves characters out, which can join runs of marks.
        let text = CombiningMarks.bounded(mapped(Plain.scalar)).nfkc
        return CombiningMarks.bounded(text.mapped(Plain.codeScalar)).trimmed
    }

    /// The text without white space and invisible characters at either end.
    public var trimmed: String {
        guard let first = unicodeScalars.firstIndex(where: Plain.isSeen),
            let last = unicodeScalars.lastIndex(where: Plain.isSeen)
        else { return "" }
        return String(self[first...last])
    }

    fileprivate func mapped(_ transform: (Unicode.Scalar) -> Unicode.Scalar?) -> String {
        String(String.UnicodeScalarView(unicodeScalars.compactMap(transform)))
    }
}

extension Unicode.Scalar {
    /// Whether this is a space or an invisible mark outside ASCII. Parsers take those for text.
    package var isUnusualBlank: Bool { !isASCII && (Plain.scalar(self) ?? " ") == " " }

    /// The name and code for a message, such as "the no-break space (\u{00A0})".
    package var spelledOut: String { "the \(properties.name?.lowercased() ?? "character") (\(escaped(asASCII: true)))" }
}

private enum Plain {
    /// Returns nil for a scalar that is removed.
    static func scalar(_ scalar: Unicode.Scalar) -> Unicode.Scalar? {
        switch scalar.value {
        case 0x20...0x7E: return scalar
        case 0x09: return " "
        // Soft hyphen, zero-width spaces, direction marks and embeddings, word joiner and invisible operators,
        // annotation marks, and the object replacement character.
        case 0xAD, 0x061C, 0x180E, 0x200B, 0x200E, 0x200F, 0x202A...0x202E, 0x2060...0x206F, 0xFEFF, 0xFFF9...0xFFFC:
            return nil
        // Blank, but not spaces in Unicode: the empty Braille pattern and the Hangul fillers.
        case 0x2800, 0x3164, 0xFFA0: return " "
        // Next line, and the separators of lines and paragraphs.
        case 0x85, 0x2028, 0x2029: return "\n"
        // Hyphen, no-break hyphen, figure dash, en dash, hyphen bullet, and minus signs of every height and width.
        case 0x2010...0x2013, 0x2043, 0x02D7, 0x207B, 0x208B, 0x2212, 0xFE63, 0xFF0D: return "-"
        default: break
        }
        switch scalar.properties.generalCategory {
        case .spaceSeparator: return " "
        case .decimalNumber: return digit(scalar) ?? scalar
        default: return scalar
        }
    }

    static func codeScalar(_ scalar: Unicode.Scalar) -> Unicode.Scalar? {
        switch scalar.value {
        case 0x00...0x7E: return scalar
        case 0x200C, 0x200D, 0xFE00...0xFE0F: return nil
        case 0x02BC, 0x2018, 0x2019: return "'"
        // The heavy minus sign emoji.
        case 0x2796: return "-"
        default: return scalar.properties.generalCategory == .dashPunctuation ? "-" : scalar
        }
    }

    static func isSeen(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0x21...0x7E: true
        // Variation selectors and tags belong to the preceding emoji.
        case 0xFE00...0xFE0F, 0xE0020...0xE007F: true
        default: !scalar.properties.isWhitespace && !scalar.properties.isDefaultIgnorableCodePoint
        }
    }

    private static func digit(_ scalar: Unicode.Scalar) -> Unicode.Scalar? {
        scalar.properties.numericValue.flatMap { Unicode.Scalar(0x30 + UInt32($0)) }
    }
}
