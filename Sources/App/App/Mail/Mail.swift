import ApusMail
import ApusText

/// A mail in plain text, HTML or both, for `app.mail`. None of its text can add a header or a recipient.
///
/// Each address is one text such as `ann@example.com` or `Ann Lee <ann@example.com>`.
public struct Mail: Codable, Hashable, Sendable {
    /// The recipients. A mail has 1 to 100 of them, including `cc` and `bcc`.
    public var to: [String]
    /// The recipients of copies.
    public var cc: [String]
    /// The recipients whom the mail does not name.
    public var bcc: [String]
    /// The sender, if it is not that of the variable `MAIL_FROM`.
    public var from: String?
    /// The address for replies, if it is not the sender.
    public var replyTo: String?
    /// It is truncated to 300 characters, and its line breaks become spaces.
    public var subject: String
    /// The plain text. With `html`, it may have 10 MiB.
    public var text: String
    /// An alternative to the text, or the only body if the text is empty. It is sent as it is, so escape users' text.
    public var html: String?
    /// Up to 50 further headers, such as `List-Unsubscribe`, with values of up to 300 characters.
    public var headers: [String: String]

    /// Creates a mail to several recipients. It is checked when it is sent or enqueued.
    public init(
        to: [String], cc: [String] = [], bcc: [String] = [], from: String? = nil, replyTo: String? = nil,
        subject: String, text: String = "", html: String? = nil, headers: [String: String] = [:]
    ) {
        self.to = to
        self.cc = cc
        self.bcc = bcc
        self.from = from
        self.replyTo = replyTo
        self.subject = subject
        self.text = text
        self.html = html
        self.headers = headers
    }

    /// Creates a mail to one recipient.
    public init(
        to: String, cc: [String] = [], bcc: [String] = [], from: String? = nil, replyTo: String? = nil,
        subject: String, text: String = "", html: String? = nil, headers: [String: String] = [:]
    ) {
        self.init(
            to: [to], cc: cc, bcc: bcc, from: from, replyTo: replyTo, subject: subject, text: text, html: html,
            headers: headers)
    }

    /// Returns whether a text is one address without a name, quotes or white space, as a sign-up form should require.
    public static func isAddress(_ text: String) -> Bool {
        // Quotes, escapes and comments would let many texts name one mailbox, or seem to name another.
        let syntax: Set<Unicode.Scalar> = Set(#"<"\():[]"#.unicodeScalars)
        let isPlain: Bool = !text.unicodeScalars.contains { syntax.contains($0) || $0.properties.isWhitespace }
        guard isPlain, let domain = MailAddress(single: text)?.domain else { return false }
        return text.last != "." && HostName.canonical(domain) != nil
    }

    /// Returns an address with a display name, which may be any text. Its first 100 characters are used.
    public static func address(_ address: String, name: String) -> String {
        "\(MailAddress.quoted(name: name)) <\(address)>"
    }
}
