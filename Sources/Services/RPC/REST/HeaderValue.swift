import Foundation

/// A header value with parameters, such as `Content-Type` or `Content-Disposition` (RFC 9110, section 5.6.6).
///
/// Some clients do not escape quotes and backslashes in file names, so parsing is lenient:
/// - A quote closes a value only if a semicolon or the end of the header follows it.
/// - A backslash is an escape only before a quote or another backslash.
package struct HeaderValue {
    /// The text before the parameters, in lower case.
    package let essence: String
    /// The parameters by their names in lower case. The dictionary is empty if a quote is not closed.
    package private(set) var parameters: [String: String] = [:]

    package init(_ text: String) {
        var parts: [String] = [""]
        var (rest, isQuoted): (ArraySlice<Unicode.Scalar>, Bool) = (ArraySlice(text.unicodeScalars), false)
        while var scalar = rest.popFirst() {
            if scalar == "\\", isQuoted, rest.count > 1, rest.first == "\\" || rest.first == "\"" {
                scalar = rest.removeFirst()
            } else if scalar == "\"" {
                let following: Unicode.Scalar = rest.first { $0 != " " && $0 != "\t" } ?? ";"
                isQuoted = !isQuoted || following != ";"
            }
            if scalar == ";", !isQuoted { parts.append("") } else { parts[parts.count - 1] += String(scalar) }
        }
        essence = parts[0].trimmingCharacters(in: .whitespaces).lowercased()
        for part in parts.dropFirst().reversed() where !isQuoted {
            let pair: [String] = part.unicodeScalars.split(separator: "=", maxSplits: 1)
                .map { String($0).trimmingCharacters(in: .whitespaces) }
            guard pair.count == 2 else { continue }
            let unquoted: String = String(decoding: pair[1].utf8.dropFirst().dropLast(), as: UTF8.self)
            parameters[pair[0].lowercased()] = pair[1].unicodeScalars.first == "\"" ? unquoted : pair[1]
        }
    }
}
