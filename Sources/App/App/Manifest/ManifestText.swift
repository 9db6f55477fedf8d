import ApusObservability

enum ManifestText {
    /// Returns a double-quoted string, which YAML never reads as a Boolean or a number.
    static func quoted(_ text: String) -> String { JSONText.quoted(text) }

    /// Returns a YAML flow sequence of strings.
    static func list(_ items: [String]) -> String { "[\(items.map(quoted).joined(separator: ", "))]" }

    /// Protects text from the variable expansion of Kubernetes and Compose.
    static func unexpanded(_ text: String) -> String { text.replacing("$", with: "$$") }

    /// Joins blocks of lines, and indents all lines except the first, which the template indents.
    static func lines(_ blocks: [String], indent: Int = 0) -> String {
        blocks.flatMap { $0.split(separator: "\n") }.joined(separator: "\n" + String(repeating: " ", count: indent))
    }
}
