import ApusApp

enum MailRPC {
    /// Makes one attempt, and stores nothing. It returns when the mail is a file, or the server has accepted it or rejected its address.
    static let send: RPCMethod<Request, NoContent> = RPCMethod("shop.Mail.Send", .idempotent)
    /// Returns when the request is durable. A job then erases the account's mails.
    static let forget: RPCMethod<Account, NoContent> = RPCMethod("shop.Mail.Forget", .idempotent)

    struct Request: Codable, Sendable {
        /// It names the file and the Message-ID, so that a mailbox can drop the mail of a repeated request.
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
