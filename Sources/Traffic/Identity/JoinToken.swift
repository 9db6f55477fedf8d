import ApusSecurity
import ApusText

/// `apus1.SECRET.PIN[.PIN]`: a single-use secret, and the pins of the roots by which its bearer verifies the authority.
struct JoinToken: Sendable {
    private static let version = "apus1"
    private static let partBytes = 32

    let secret: String
    /// `Certificate.pin` of each root.
    let pins: [String]

    var text: String { ([Self.version, secret] + pins).joined(separator: ".") }
}

extension JoinToken {
    init(_ text: String) throws(IdentityError) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.count >= 3, parts[0] == Self.version,
            parts.dropFirst().allSatisfy({ Base64URL.decode($0.utf8)?.count == Self.partBytes })
        else {
            throw IdentityError(
                .invalid,
                "the join token is damaged or truncated: give the whole line that `apus mesh token` prints (apus1.…)")
        }
        self.init(secret: parts[1], pins: Array(parts.dropFirst(2)))
    }
}
