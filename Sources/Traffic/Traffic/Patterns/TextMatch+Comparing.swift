import ApusPatterns

/// Comparisons of two matches, for warnings. They try sample texts, so they are approximate for regular expressions.
extension TextMatch {
    /// A suffix that only a wildcard is likely to accept.
    package static let arbitraryText: String = "Zq-0_~ é/;x.y/9"

    package func accepts(_ text: String) -> Bool { Array(text.utf8).withUnsafeBytes(matches) }

    /// The text with which every match begins.
    package var literalPrefix: String {
        guard case .regex(let regex) = kind else { return String(decoding: bytes, as: UTF8.self) }
        var rest: Substring = regex.pattern.dropFirst(regex.pattern.hasPrefix("^") ? 1 : 0)
        var (prefix, depth, isLiteral, isInClass) = ("", 0, true, false)
        while var next = rest.popFirst() {
            if next == "\\" {
                next = rest.popFirst() ?? next
                if next.isLetter || next.isNumber { isLiteral = false }
            } else if isInClass || next == "[" {
                isInClass = next != "]"
                isLiteral = false
            } else {
                if next == "|", depth == 0 { return "" }
                depth += next == "(" ? 1 : next == ")" ? -1 : 0
                if isLiteral, "?*{".contains(next) { prefix = String(prefix.dropLast()) }
                if "(){|?*+.^$".contains(next) { isLiteral = false }
            }
            if isLiteral { prefix.append(next) }
        }
        return prefix
    }

    /// Returns whether this match accepts every text that `other` accepts.
    ///
    /// - Parameter start: the text with which all texts begin, such as the slash of a path.
    package func includes(_ other: TextMatch, start: String = "") -> Bool {
        if self == other { return true }
        let prefix = other.literalPrefix.isEmpty ? start : other.literalPrefix
        let spellings = other.ignoresCase ? [prefix.lowercased(), prefix.uppercased()] : [prefix]
        let tails = other.kind == .exact ? [""] : ["", "/", (other.kind == .segments ? "/" : "") + Self.arbitraryText]
        return spellings.allSatisfy { spelling in tails.allSatisfy { accepts(spelling + $0) } }
    }

    /// Returns whether this match accepts no text that `other` accepts.
    package func excludes(_ other: TextMatch) -> Bool {
        if kind == .exact, !ignoresCase { return !other.accepts(literalPrefix) }
        if other.kind == .exact, !other.ignoresCase { return !accepts(other.literalPrefix) }
        return zip(literalPrefix.lowercased(), other.literalPrefix.lowercased()).contains { $0 != $1 }
    }
}
