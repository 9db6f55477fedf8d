import ApusSecurity
import ApusText

/// The secret in a reset link: 256 random bits in Base64URL, followed by the user's ID.
struct ResetToken: Sendable {
    private static let secretLength: Int = 43
    private static let maxBytes: Int = 256

    let text: String

    var userID: String { String(text.dropFirst(Self.secretLength)) }

    init(for userID: String) { text = Secrets.newToken() + userID }

    /// Returns nil for a text that cannot be a token.
    init?(typed: String) {
        guard typed.utf8.count <= Self.maxBytes else { return nil }
        text = typed.plainCode
        guard Identifiers.isRecordID(userID) else { return nil }
    }
}
