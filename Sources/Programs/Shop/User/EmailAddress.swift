import ApusText

/// An e-mail address in the normal form in which the shop stores and compares it.
///
/// It accepts a dot-atom with letters of any script (RFC 5322, RFC 6531), an @, and a host name with a dot. It checks
/// no more, because only a delivered message proves that an address is valid.
struct EmailAddress: Hashable, Sendable {
    /// The longest address that a mail server must take (RFC 5321, 4.5.3.1.3, without the angle brackets), in bytes.
    static let maxLength = 254

    /// Lowercase, with an international domain in its ASCII form.
    let text: String

    /// Nil when `typed` does not look like an address.
    init?(_ typed: String) {
        guard typed.utf8.count <= 4 * Self.maxLength else { return nil }
        let typed = typed.plain.trimmed
        // East Asian keyboards type the full-width and the small form of the @.
        let parts = typed.split(omittingEmptySubsequences: false) { "@＠﹫".contains($0) }
        guard parts.count == 2, !typed.contains(where: \.isWhitespace),
            let host = HostName.canonical(parts[1]), host.contains(".")
        else { return nil }
        let local = parts[0].plainCode.lowercased().plain
        text = "\(local)@\(host)"
        guard Self.isLocalPart(local), text.utf8.count <= Self.maxLength else { return nil }
    }

    private static let atomPunctuation = Set("!#$%&'*+/=?^_`{|}~-".unicodeScalars)

    private static func isLocalPart(_ part: String) -> Bool {
        guard (1...64).contains(part.utf8.count) else { return false }
        return part.unicodeScalars.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { atom in
            !atom.isEmpty && atom.allSatisfy { isLetterOrDigit($0) || atomPunctuation.contains($0) }
        }
    }

    private static func isLetterOrDigit(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.properties.generalCategory {
        case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter, .decimalNumber,
            .nonspacingMark, .spacingMark:
            true
        default: false
        }
    }
}
