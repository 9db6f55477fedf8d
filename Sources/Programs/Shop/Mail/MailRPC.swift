import ApusApp

enum MailRPC {
    /// Returns when the mail is durable, as a file, in the SMTP queue or at the mail server.
    static let send: RPCMethod<Request, NoContent> = RPCMethod("shop.Mail.Send", .idempotent)
    /// Returns when the request is durable. Every mail instance then erases the account's mails in the background.
    static let forget: RPCMethod<Account, NoContent> = RPCMethod("shop.Mail.Forget", .idempotent)

    struct Request: Codable, Sendable {
        /// Record IDs joined by dots. It names the file and the Message-ID, so a repeated request has no effect.
        let id: String
        let userID: String
        let name: String
        let email: String
        let subject: String
        /// The text between the greeting and the signature.
        let text: String
    }

    struct Account: Codable, Sendable {
        let userID: String
        /// The `ShopMail.digest` of its address, which finds the files that have no user ID.
        var addressDigest: String?
    }
}
