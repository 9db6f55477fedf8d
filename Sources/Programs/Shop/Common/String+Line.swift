import ApusApp
import ApusText

extension String {
    /// Returns the normal form of typed text, with `separator` in place of its line breaks.
    func plainLine(separator: String) -> String {
        plain.split(whereSeparator: \.isNewline).map(\.trimmed).filter { !$0.isEmpty }.joined(separator: separator)
    }

    /// The text with spaces in place of its control characters, which a terminal would execute.
    var withoutControls: String {
        if utf8.allSatisfy({ (0x20..<0x7F).contains($0) }) { return self }
        return String(UnicodeScalarView(unicodeScalars.map { $0.properties.generalCategory == .control ? " " : $0 }))
    }
}

extension FieldErrors {
    /// Records the field unless it is printable text of at most `maxLength` characters.
    mutating func check(line: String, _ field: String, maxLength: Int) {
        // One character can have any number of combining marks.
        check(
            line.utf8.count <= 4 * maxLength && line.count <= maxLength, field,
            "must have at most \(maxLength) characters")
        check(line == line.withoutControls, field, "must not contain control characters")
    }
}
