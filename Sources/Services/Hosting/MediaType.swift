import Foundation

/// What a `Content-Type` says (RFC 9110, section 8.3.1), in lower case.
struct MediaType {
    let essence: String
    let charset: String?

    init(_ text: String) {
        let parts = Self.parts(text)
        essence = parts[0]
        let name = "charset="
        charset = parts.dropFirst().first { $0.hasPrefix(name) }.map { String($0.dropFirst(name.count)) }
    }

    /// Some clients of JSON-RPC send a type of their own.
    var isJSON: Bool {
        essence == "application/json" || essence == "application/json-rpc"
            || essence.hasPrefix("application/") && essence.hasSuffix("+json")
    }

    /// The type and its parameters; what is quoted is taken as it is meant (section 5.6.4).
    private static func parts(_ text: String) -> [String] {
        var parts = [""]
        var isQuoted = false
        var isEscaped = false
        for character in text {
            switch character {
            case _ where isEscaped:
                parts[parts.count - 1].append(character)
                isEscaped = false
            case "\\" where isQuoted: isEscaped = true
            case "\"": isQuoted.toggle()
            case ";" where !isQuoted: parts.append("")
            default: parts[parts.count - 1].append(character)
            }
        }
        return parts.map { $0.trimmingCharacters(in: .whitespaces).lowercased() }
    }
}
