/// A value, or the name of a member, in a text that `JSONScanner` has accepted. Those of what is in a value follow it.
///
/// Small, because a text can have one for every second byte.
struct JSONToken {
    /// Texts are shorter than that.
    static let maxBytes = Int(Int32.max)

    private let first: Int32
    private var behind: Int32
    private var following: Int32

    /// - Parameter next: the token behind this one and all that is in it.
    init(start: Int, end: Int, next: Int, isEscaped: Bool = false) {
        first = Int32(truncatingIfNeeded: start)
        behind = Int32(truncatingIfNeeded: end)
        following = Int32(truncatingIfNeeded: isEscaped ? -next : next)
    }

    /// The first byte, quotes and brackets included.
    var start: Int { Int(first) }
    /// Behind the last byte.
    var end: Int { Int(behind) }
    /// The token behind this one and all that is in it.
    var next: Int { Int(abs(following)) }
    /// Whether a string has escapes.
    var isEscaped: Bool { following < 0 }

    mutating func close(end: Int, next: Int) {
        behind = Int32(truncatingIfNeeded: end)
        following = Int32(truncatingIfNeeded: next)
    }
}
