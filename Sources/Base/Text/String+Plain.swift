import Foundation

extension StringProtocol {
    /// The normal form of what people type: whatever keyboard, phone or copied text it came by, equal text is equal.
    ///
    /// Unicode NFC; every blank is a space, every hyphen and minus sign `-`, every decimal digit 0 to 9; marks that only
    /// steer the layout (byte-order mark, soft hyphen, direction) are gone. Line breaks, letters and emoji stay. Every
    /// rule about lengths, equality or form comes after it.
    ///
    /// The work is linear in the size: in text of more than 8 KiB, a run of combining marks is split by U+034F after every
    /// 128 marks before it is normalized.
    public var plain: String {
        if utf8.allSatisfy({ $0 < 0x80 && $0 != 0x09 }) { return String(self) }
        return mapped(Plain.scalar).nfc
    }

    /// `plain` for what has no other characters than a program's: identifiers, numbers, addresses, codes.
    ///
    /// Also NFKC (full-width letters and ligatures become the usual ones), every dash `-`, every apostrophe `'`, no
    /// joiners, and nothing around it. Long runs of combining marks are split in text of any size.
    public var plainCode: String {
        if utf8.allSatisfy({ $0 < 0x80 && $0 != 0x09 }) { return trimmed }
        // Each mapping leaves characters out, which can join runs of marks.
        let text = CombiningMarks.bounded(mapped(Plain.scalar)).nfkc
        return CombiningMarks.bounded(text.mapped(Plain.codeScalar)).trimmed
    }

    /// Without the white space at both ends, nor what cannot be seen there.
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

private enum Plain {
    /// Nil for what is left out.
    static func scalar(_ scalar: Unicode.Scalar) -> Unicode.Scalar? {
        switch scalar.value {
        case 0x20...0x7E: return scalar
        case 0x09: return " "
        // Soft hyphen, zero-width space and no-break space, the marks and embeddings of direction, joiners of words and
        // formulas, annotations, and what stands for a picture in copied text.
        case 0xAD, 0x061C, 0x180E, 0x200B, 0x200E, 0x200F, 0x202A...0x202E, 0x2060...0x206F, 0xFEFF, 0xFFF9...0xFFFC:
            return nil
        // Blank without being spaces to Unicode: Braille without dots, and what fills the place of a Korean letter.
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
        // The emoji.
        case 0x2796: return "-"
        default: return scalar.properties.generalCategory == .dashPunctuation ? "-" : scalar
        }
    }

    static func isSeen(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0x21...0x7E: true
        // Part of the emoji before it.
        case 0xFE00...0xFE0F, 0xE0020...0xE007F: true
        default: !scalar.properties.isWhitespace && !scalar.properties.isDefaultIgnorableCodePoint
        }
    }

    private static func digit(_ scalar: Unicode.Scalar) -> Unicode.Scalar? {
        scalar.properties.numericValue.flatMap { Unicode.Scalar(0x30 + UInt32($0)) }
    }
}
