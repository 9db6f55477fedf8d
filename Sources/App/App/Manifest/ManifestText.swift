import ApusObservability

enum ManifestText {
    /// Returns a double-quoted string, which YAML never reads as a Boolean or a number.
    static func quoted(_ text: String) -> String { JSONText.quoted(text) }

    /// Returns a YAML flow sequence of strings.
    static func list(_ items: [String]) -> String { "[\(items.map(quoted).joined(separator: ", "))]" }

    /// Returns a comment of one line that explains a variable. The default stays in the program, so a new version can change it.
    static func comment(on variable: AppDescription.Variable, setIn place: String) -> String {
        let need: String = variable.defaultValue == nil ? "Required" : "Optional"
        let fallback: String = variable.defaultValue.flatMap { $0.isEmpty ? nil : "; the default is \($0)" } ?? ""
        let text: String =
            "\(need) in \(place): \(variable.name), \(variable.form)\(fallback). \(variable.description ?? "")"
        // A backslash at the end would continue the line in systemd.
        let words = text.unicodeScalars.split {
            $0.properties.isWhitespace || $0.properties.generalCategory == .control || $0 == "\\"
        }
        return "# " + words.map { String($0) }.joined(separator: " ")
    }

    /// Protects text from the variable expansion of Kubernetes and Compose.
    static func unexpanded(_ text: String) -> String { text.replacing("$", with: "$$") }

    /// Joins blocks of lines, and indents all lines except the first, which the template indents.
    static func lines(_ blocks: [String], indent: Int = 0) -> String {
        blocks.flatMap { $0.split(separator: "\n") }.joined(separator: "\n" + String(repeating: " ", count: indent))
    }
}
