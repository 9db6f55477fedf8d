import ApusHTTP
import ApusMail
import Foundation
import NIOCore

/// The server and the sender of a process's mails, as its variables give them.
struct MailVariables: Sendable {
    static let url: Secret = Secret("SMTP_URL")
    static let from: Variable<String> = Variable(
        "MAIL_FROM", description: "The sender of mails, such as Tickets <tickets@example.com>.")

    /// Nil during development, when mails become files.
    let server: SMTPSettings?
    let sender: MailAddress
    /// The place of those files.
    let directory: URL
    /// Whether the log leaves out the mails that become files.
    let isQuiet: Bool

    /// - Throws: `AppError.invalid`, which never quotes the URL.
    init(_ variables: AppVariables, secrets: SecretSource) throws {
        let url: String? = try secrets.text(Self.url.name)?.trimmingCharacters(in: .whitespaces)
        let from: String? = variables["MAIL_FROM"]
        isQuiet = variables["APUS_DEV_MAIL"] == "quiet"
        let isDevelopment: Bool = try isQuiet ? true : variables.flag("APUS_DEV_MAIL") ?? Self.isOnLaptop(variables)
        if url == nil, !isDevelopment {
            throw AppError.invalid(
                "the application sends mail, so set SMTP_URL, such as smtp://user:password@mail.example.com"
                    + "\(from == nil ? ", and MAIL_FROM" : ""); for development, APUS_DEV_MAIL=1 writes files instead")
        }
        guard url == nil || from != nil else {
            throw AppError.invalid("set MAIL_FROM to the sender of mails, such as 'Tickets <tickets@example.com>'")
        }
        guard let sender = MailAddress(single: from ?? "development@localhost") else {
            throw AppError.invalid("MAIL_FROM is not one address, such as 'Tickets <tickets@example.com>'")
        }
        self.sender = sender
        do { server = try url.map { try SMTPSettings(url: $0).requiringTLSExceptOnLoopback() } } catch {
            throw AppError.invalid("SMTP_URL: \(error)")
        }
        directory = variables.dataDirectory.appending(path: "mail")
    }

    /// The address alone is no evidence. Production often listens on the loopback behind a proxy, and an operator's command,
    /// which may run the jobs, has no address at all.
    private static func isOnLaptop(_ variables: AppVariables) throws -> Bool {
        #if DEBUG
            return try SocketAddress.isLoopback(variables["APUS_HOST"] ?? "127.0.0.1")
                && !variables.isStateless && variables["NOTIFY_SOCKET"] == nil
        #else
            return false
        #endif
    }
}

extension Component {
    /// The secrets that an operator must know of, including that of `app.mail`.
    static var allSecrets: [Secret] { secrets + (sendsMail ? [MailVariables.url] : []) }
    /// The variables that an operator must know of, including that of `app.mail`.
    static var allVariables: [any AnyVariable] { variables + (sendsMail ? [MailVariables.from] : []) }
}
