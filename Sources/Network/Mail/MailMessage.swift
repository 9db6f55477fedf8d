import ApusPrimitives

/// An auto-generated mail in plain text, HTML or both (RFC 5322; RFC 6532 for non-ASCII addresses). None of its text
/// can inject a header.
package struct MailMessage: Sendable {
    private static let usualHeaderBytes: Int = 512
    /// Quoted-printable never produces `=_`, so no body contains this.
    private static let boundary: String = "=_alternative"
    private static let addressHeaders: [String] = ["cc", "reply-to"]

    private let id: String
    private let sender: MailAddress
    private let recipients: [MailAddress]
    private let subject: String
    private let text: String
    private let unixSeconds: Int64
    /// Further headers, whose values are treated like the subject. One with an invalid name is left out.
    package var headers: [(name: String, value: String)] = []
    /// An HTML body, which is sent as an alternative to the text, or alone if the text is empty. The caller escapes it.
    package var html: String?
    package var copies: [MailAddress] = []
    package var replyTo: MailAddress?

    /// Creates a message. The same arguments always give the same bytes.
    ///
    /// - Parameters:
    ///   - id: the Message-ID before the `@` and the sender's domain: up to 200 ASCII letters, digits, dots, `-` and `_`.
    ///     Other bytes become `_`.
    ///   - subject: is truncated to 300 characters, and its line breaks become spaces.
    ///   - unixSeconds: the date, in seconds since 1970.
    package init(
        id: String, from sender: MailAddress, to recipients: [MailAddress], subject: String, text: String,
        unixSeconds: Int64
    ) {
        self.id = id
        self.sender = sender
        self.recipients = recipients
        self.subject = subject
        self.text = text
        self.unixSeconds = unixSeconds
    }

    /// Returns whether a name consists of printable ASCII characters other than the colon.
    package static func isHeaderName(_ name: String) -> Bool {
        !name.isEmpty && name.utf8.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: ":") }
    }

    /// The encoded message, for `SMTPClient.send` or an `.eml` file.
    package var bytes: [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(Self.usualHeaderBytes + text.utf8.count)
        func add(_ part: String) {
            var part: String = part
            part.withUTF8 { output.append(contentsOf: $0) }
        }
        add("From: ")
        add(sender.header)
        func addAddresses(_ addresses: [MailAddress], after start: String) {
            for index in addresses.indices {
                add(index == 0 ? start : ",\r\n ")
                add(addresses[index].header)
            }
        }
        addAddresses(recipients, after: "\r\nTo: ")
        addAddresses(copies, after: "\r\nCc: ")
        if let replyTo { addAddresses([replyTo], after: "\r\nReply-To: ") }
        add("\r\nSubject: ")
        add(MIME.headerValue(subject))
        add("\r\nDate: ")
        add(HTTPDate(unixSeconds: unixSeconds).description)
        output.removeLast("GMT".utf8.count)
        add("+0000\r\nMessage-ID: <")
        for byte in id.utf8.prefix(200) { output.append(Self.idByte(byte)) }
        add("@")
        add(sender.domain)
        add(">\r\n")
        for (name, value) in headers where Self.isHeaderName(name) {
            add(name)
            add(": ")
            let list: [MailAddress]? = Self.addressHeaders.contains(name.lowercased()) ? MailAddress.list(value) : nil
            add(list?.map(\.header).joined(separator: ",\r\n ") ?? MIME.headerValue(value))
            add("\r\n")
        }
        add("Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n")
        func addBody(_ body: String, subtype: String) {
            add("Content-Type: text/")
            add(subtype)
            add("; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
            var body: String = body
            body.withUTF8 { MIME.appendQuotedPrintable($0, to: &output) }
        }
        guard let html, !text.isEmpty else {
            addBody(html ?? text, subtype: html == nil ? "plain" : "html")
            return output
        }
        add("Content-Type: multipart/alternative; boundary=\"\(Self.boundary)\"\r\n")
        for (body, subtype) in [(text, "plain"), (html, "html")] {
            add("\r\n--\(Self.boundary)\r\n")
            addBody(body, subtype: subtype)
        }
        add("\r\n--\(Self.boundary)--\r\n")
        return output
    }

    private static func idByte(_ byte: UInt8) -> UInt8 {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", ".", "-": byte
        default: UInt8(ascii: "_")
        }
    }
}
