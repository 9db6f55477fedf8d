package import ApusPatterns

package struct TextMatch: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        case exact, prefix
        /// A prefix that ends where a path segment does.
        case segments
        case regex(LinearRegex)
    }

    package let kind: Kind
    package let bytes: [UInt8]
    /// Whether the case of ASCII letters is ignored. It has no effect on a regular expression.
    package var ignoresCase = false

    package static let any = prefix("")

    package static func exact(_ text: String) -> Self { Self(kind: .exact, bytes: Array(text.utf8)) }
    package static func prefix(_ text: String) -> Self { Self(kind: .prefix, bytes: Array(text.utf8)) }
    package static func regex(_ regex: LinearRegex) -> Self { Self(kind: .regex(regex), bytes: []) }

    package static func segments(_ path: String) -> Self {
        Self(kind: .segments, bytes: Array(path.utf8).withoutTrailingSlashes)
    }

    /// The match with its percent escapes decoded, because paths are compared in decoded form.
    package var decoded: Self { Self(kind: kind, bytes: bytes.percentDecoded, ignoresCase: ignoresCase) }

    package func matches(_ text: UnsafeRawBufferPointer) -> Bool {
        switch kind {
        case .regex(let regex): return regex.matches(text)
        case .exact: guard text.count == bytes.count else { return false }
        case .segments: guard text.count <= bytes.count || text[bytes.count] == .slash else { return false }
        case .prefix: break
        }
        return text.has(bytes, at: 0, ignoringCase: ignoresCase)
    }

    package var description: String {
        let text = String(decoding: bytes, as: UTF8.self) + (ignoresCase ? " (in any case)" : "")
        return switch kind {
        case .exact: "is \(text)"
        case .prefix: bytes.isEmpty ? "is present" : "starts with \(text)"
        case .segments: "is at or below \(bytes.isEmpty ? "/" : text)"
        case .regex(let regex): "matches \(regex.pattern)"
        }
    }
}
