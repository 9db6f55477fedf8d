import ApusMail
import ApusPrimitives
import ApusRuntime
import ApusSecurity

/// A mail that has been checked, with its ID and the recipients of its envelope.
package struct OutgoingMail: Sendable {
    static let maxRecipients: Int = 100
    static let maxBodyBytes: Int = 10 << 20
    static let maxHeaders: Int = 50
    private static let maxHeaderNameBytes: Int = 76
    private static let maxHeaderScalars: Int = 300
    /// The headers that the message gets from other properties, besides those that begin with `Content-`.
    private static let ownHeaders: Set<String> = [
        "from", "to", "cc", "bcc", "reply-to", "subject", "date", "message-id", "auto-submitted", "mime-version",
    ]

    package let mail: Mail
    /// The part of the Message-ID before the `@`.
    package let id: String
    let from: MailAddress?
    /// Each address once.
    private(set) var envelope: [MailAddress]
    private let to: [MailAddress]
    private let cc: [MailAddress]
    private let replyTo: MailAddress?

    /// - Parameter id: any text; nil for a new one.
    /// - Throws: `Problem` 422, which quotes no address.
    init(_ mail: Mail, id: String?) throws(Problem) {
        try Self.checkSizes(of: mail)
        self.mail = mail
        self.id = id.map(Self.messageID) ?? ComponentContext.newJobKey()
        from = try Self.parse(mail.from.map { [$0] } ?? [], as: "from").first
        replyTo = try Self.parse(mail.replyTo.map { [$0] } ?? [], as: "replyTo").first
        to = try Self.parse(mail.to, as: "to")
        cc = try Self.parse(mail.cc, as: "cc")
        var seen: Set<String> = []
        envelope = (to + cc + (try Self.parse(mail.bcc, as: "bcc"))).filter { seen.insert($0.address).inserted }
    }

    /// The addresses of the envelope.
    package var recipients: [String] { envelope.map(\.address) }

    /// Leaves the other recipients out of the envelope. The headers still name them.
    mutating func restrict(to recipient: String) { envelope.removeAll { $0.address != recipient } }

    func bytes(from sender: MailAddress, unixSeconds: Int64) -> [UInt8] {
        var message = MailMessage(
            id: id, from: sender, to: to, subject: mail.subject, text: mail.text, unixSeconds: unixSeconds)
        message.html = mail.html
        message.copies = cc
        message.replyTo = replyTo
        message.headers = mail.headers.sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
        return message.bytes
    }

    /// Returns an address as `recipients` has it, with an international domain in its ASCII form.
    package static func envelopeForm(of text: String) -> String { MailAddress(single: text)?.address ?? text }

    /// Replacing only the invalid characters could give two mails one ID, and mailboxes would then hide the second.
    private static func messageID(_ id: String) -> String {
        let isValid: Bool = id.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty && $0.allSatisfy(isIDByte)
        }
        return isValid && id.utf8.count <= 200 ? id : Secrets.digest(id)
    }

    private static func isIDByte(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_", "-": true
        default: false
        }
    }

    private static func parse(_ texts: [String], as field: String) throws(Problem) -> [MailAddress] {
        let addresses: [MailAddress] = texts.compactMap(MailAddress.init(single:))
        guard addresses.count == texts.count else { throw invalid("`\(field)` has a text that is not one address") }
        return addresses
    }

    private static func checkSizes(of mail: Mail) throws(Problem) {
        guard (1...maxRecipients).contains(mail.to.count + mail.cc.count + mail.bcc.count) else {
            throw invalid("it must have 1 to \(maxRecipients) recipients")
        }
        guard mail.text.utf8.count + (mail.html?.utf8.count ?? 0) <= maxBodyBytes else {
            throw invalid("its bodies have more than \(maxBodyBytes) bytes")
        }
        guard mail.headers.count <= maxHeaders else { throw invalid("it has more than \(maxHeaders) headers") }
        for (name, value) in mail.headers.sorted(by: { $0.key < $1.key }) {
            guard name.utf8.count <= maxHeaderNameBytes, MailMessage.isHeaderName(name) else {
                throw invalid("the name of a header is invalid")
            }
            guard !ownHeaders.contains(name.lowercased()), !name.lowercased().hasPrefix("content-") else {
                throw invalid("the header \(name) cannot be set in `headers`")
            }
            guard value.unicodeScalars.count <= maxHeaderScalars else {
                throw invalid("the header \(name) has more than \(maxHeaderScalars) characters")
            }
        }
    }

    private static func invalid(_ reason: String) -> Problem {
        Problem("invalid-mail", status: 422, title: "Invalid Mail", detail: "The mail cannot be sent: \(reason).")
    }
}
