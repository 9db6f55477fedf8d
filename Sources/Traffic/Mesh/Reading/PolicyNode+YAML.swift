import ApusDocuments

extension PolicyNode {
    func resourceName() throws -> String {
        try value("a name of letters, digits, - and .") { MeshDocument.isName($0) ? $0 : nil }
    }

    /// Returns the node as block-style YAML, to be written after its key and colon.
    func yaml(indent: String) throws -> String {
        if isScalar { return " " + (try string().yamlScalar) }
        if let entries = try? entries() {
            let lines = try entries.map {
                "\n\(indent)\($0.name.yamlScalar):\(try $0.node.yaml(indent: indent + "  "))"
            }
            return lines.isEmpty ? " {}" : lines.joined()
        }
        let elements = try list()
        if elements.allSatisfy(\.isScalar) { return " [\(try strings().map(\.yamlScalar).joined(separator: ", "))]" }
        return try elements.map { element in
            "\n\(indent)- " + (try element.yaml(indent: indent + "  ").drop(while: \.isWhitespace))
        }.joined()
    }
}

extension String {
    /// The string as a YAML scalar, which is quoted unless it is a plain word.
    var yamlScalar: String {
        let isWord = allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._/".contains($0)) }
        if isWord, first?.isLetter == true, lowercased() != "null" { return self }
        let escaped = unicodeScalars.map { scalar -> String in
            if scalar == "\"" || scalar == "\\" { return "\\\(scalar)" }
            if (0x20..<0x7F).contains(scalar.value) { return String(scalar) }
            let digits = String(scalar.value, radix: 16)
            return scalar == "\n" ? "\\n" : "\\U" + String(repeating: "0", count: 8 - digits.count) + digits
        }
        return "\"\(escaped.joined())\""
    }
}
