/// A value or a member name in a text that `JSONScanner` has accepted. The tokens of a container's contents follow it.
///
/// It is kept small, because a text can have one token for every two bytes.
struct JSONToken {
    static let maxBytes = Int(Int32.max)

    private let first: Int32
    private var behind: Int32
    private var following: Int32

    init(start: Int, end: Int, next: Int, isEscaped: Bool = false) {
        first = Int32(truncatingIfNeeded: start)
        behind = Int32(truncatingIfNeeded: end)
        following = Int32(truncatingIfNeeded: isEscaped ? -next : next)
    }

    /// The offset of the first byte, including quotes and brackets.
    var start: Int { Int(first) }
    /// The offset after the last byte.
    var end: Int { Int(behind) }
    /// The index of the first token after this one and its contents.
    var next: Int { Int(abs(following)) }
    var isEscaped: Bool { following < 0 }
    /// Whether an object has many members, or names that are not plain ASCII, so the scanner has hashed its names.
    var hasHashedNames: Bool { following < 0 }

    mutating func close(end: Int, next: Int, hasHashedNames: Bool) {
        behind = Int32(truncatingIfNeeded: end)
        following = Int32(truncatingIfNeeded: hasHashedNames ? -next : next)
    }
}
