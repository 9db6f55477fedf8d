import ApusJSON

/// Writes Eureka's JSON as its XML: `@name` is an attribute, `$` the text, and an array repeats its element.
struct EurekaXMLWriter {
    private var bytes: [UInt8] = []

    static func write(_ document: JSONValue) -> [UInt8] {
        var writer = Self()
        for (name, value) in document.members { writer.element(name, value) }
        return writer.bytes
    }

    private mutating func element(_ name: String, _ value: JSONValue) {
        if case .array(let elements) = value {
            for one in elements { element(name, one) }
            return
        }
        let tag = name == "overriddenStatus" ? Array("overriddenstatus".utf8) : Self.tag(name)
        // Streaming readers need the name of an application or a data center before the rest.
        var members = value.members.sorted { $0.key == "name" || ($1.key != "name" && $0.key < $1.key) }
        var text = value.scalarText
        bytes += [UInt8(ascii: "<")] + tag
        // Metadata keys are user data, so `@` and `$` have no special meaning there.
        if name != "metadata" {
            for (key, value) in members where key.hasPrefix("@") {
                bytes += " \(key.dropFirst())=\"".utf8
                escape(value.scalarText ?? "")
                bytes.append(UInt8(ascii: "\""))
            }
            text = text ?? value["$"].scalarText
            members.removeAll { $0.key == "$" || $0.key.hasPrefix("@") }
        }
        bytes.append(UInt8(ascii: ">"))
        if let text { escape(text) }
        for (key, value) in members { element(key, value) }
        bytes += "</".utf8
        bytes += tag
        bytes.append(UInt8(ascii: ">"))
    }

    /// Replaces invalid characters, so that one instance's metadata key cannot break the document for all clients.
    private static func tag(_ name: String) -> [UInt8] {
        let underscore = UInt8(ascii: "_")
        let tag = name.utf8.map { byte in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", "-", ".": byte
            default: underscore
            }
        }
        return tag.first ?? 0 < UInt8(ascii: "A") ? [underscore] + tag : tag
    }

    /// Escapes the text to ASCII, so that no client has to guess the encoding.
    private mutating func escape(_ text: String) {
        for scalar in text.unicodeScalars {
            switch scalar {
            case "<", ">", "&", "\"", "\t", "\n", "\r", "\u{7F}"..."\u{FFFD}", "\u{10000}"...:
                bytes += "&#\(scalar.value);".utf8
            case " "..."~": bytes.append(UInt8(scalar.value))
            default: bytes += "&#xFFFD;".utf8  // XML cannot hold it
            }
        }
    }
}
