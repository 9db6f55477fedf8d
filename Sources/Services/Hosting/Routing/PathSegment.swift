import Hummingbird

/// A segment of a route's path, in Hummingbird's syntax.
struct PathSegment {
    /// The kinds of segments, in the order in which they are tried.
    enum Kind: Comparable {
        /// `users`
        case literal
        /// `{name}.jpg` or `file.{type}`
        case partialParameter
        /// `*.jpg` or `file.*`
        case partialWildcard
        /// `{id}`
        case parameter
        /// `*`
        case wildcard
        /// `**`, which takes one or more segments.
        case catchAll
    }

    let kind: Kind
    /// The text before the variable part, or the whole text of a literal.
    let prefix: [UInt8]
    let suffix: [UInt8]
    /// The key of the variable part in `Parameters`; nil if it is not kept.
    let name: Substring?

    /// Hummingbird does not show the kind of an element, but its description has one spelling for each.
    init(_ element: RouterPath.Element) {
        let text: String = element.description
        var before: Substring = ""
        var after: Substring = ""
        if element == text {
            kind = .literal
            name = nil
            before = text[...]
        } else if text == "**" {
            kind = .catchAll
            name = Parameters.recursiveCaptureKey
        } else if let open = text.hasPrefix("{")
            ? text.startIndex : text.hasSuffix("}") ? text.lastIndex(of: "{") : nil,
            let close = text[open...].firstIndex(of: "}")
        {
            before = text[..<open]
            after = text[close...].dropFirst()
            kind = before.isEmpty && after.isEmpty ? .parameter : .partialParameter
            name = text[open..<close].dropFirst()
        } else {
            if text.hasPrefix("*") { after = text.dropFirst() } else { before = text.dropLast() }
            kind = text == "*" ? .wildcard : .partialWildcard
            name = nil
        }
        prefix = Array(before.utf8)
        suffix = Array(after.utf8)
    }

    var isVariable: Bool { kind != .literal }

    /// Returns whether both match the same requests, whatever their names.
    func hasSameShape(as other: PathSegment) -> Bool {
        kind == other.kind && prefix == other.prefix && suffix == other.suffix
    }

    func matches(_ segment: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
        guard isVariable else { return segment.count == prefix.count && segment.elementsEqual(prefix) }
        return segment.count >= prefix.count + suffix.count && segment.starts(with: prefix)
            && segment.suffix(suffix.count).elementsEqual(suffix)
    }
}
