import ApusPrimitives

/// The reason why settings are invalid or a mail was not accepted. It never contains the password.
public struct SMTPError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The enhanced status codes for an unknown mailbox or domain, an invalid or former address, a disabled or full
    /// mailbox (RFC 3463), and a domain that takes no mail (RFC 7505).
    private static let recipientCodes: Set<Substring> = [
        "5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10", "5.2.1", "5.2.2",
    ]
    /// For servers without enhanced status codes. If a phrase is missing here, the mail is merely retried.
    private static let recipientPhrases: [String] = [
        "no such user", "no such recipient", "unknown user", "user unknown", "unknown recipient", "no mailbox here",
    ]

    /// The message for a log, with the server's response if there was one.
    public internal(set) var description: String
    /// Whether to give up: the server has rejected this recipient with a response that is known to concern the address,
    /// such as `550 5.1.1`, or does not support its characters. It is also true for an invalid URL.
    ///
    /// It is false for every other 5xx response, because quotas and wrong settings cause those too. Keep such a mail,
    /// and retry with a backoff; RFC 5321 recommends doing so for four to five days.
    public internal(set) var isPermanent: Bool
    /// Whether the failure came before the server knew the recipient, so that other mails need not be tried now.
    public internal(set) var affectsAllMail: Bool = false
    /// The code of the server's response, such as 550.
    public let status: Int?

    init(_ description: String, isPermanent: Bool = false, status: Int? = nil) {
        self.description = description
        self.isPermanent = isPermanent
        self.status = status
    }

    init(wrapping error: any Error) {
        self =
            error as? SMTPError ?? SMTPError("the connection to the mail server failed: \(ErrorText.describe(error))")
    }

    /// Returns whether the text of a 5xx response to `RCPT` is known to concern the recipient.
    static func concernsRecipient(_ response: String) -> Bool {
        let text: String = response.lowercased()
        // Many servers check the sender only after `RCPT`, and quote what its own mail server said about it.
        guard !text.contains("sender") else { return false }
        if let code = text.prefixMatch(of: /5\.[0-9]+\.[0-9]+/)?.output, code != "5.0.0" {
            return recipientCodes.contains(code)
        }
        return recipientPhrases.contains { text.contains($0) }
    }

    /// Whether the transaction may have too many recipients. Old servers say so with 552 (RFC 5321, 4.5.3.1.10).
    var isRecipientLimit: Bool {
        status == 452 && !description.contains("4.2.2")
            || status == 552 && description.lowercased().contains("too many recipients")
    }
}
