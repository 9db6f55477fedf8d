import ApusMail
import ApusText
import ArgumentParser
import Foundation

/// The flags that send mails through an SMTP server.
struct MailOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Send mails through this server: smtp://user:password@host:587 (STARTTLS) or smtps://….",
            discussion: """
                The login is optional. Add ?ca=FILE for a private CA, ?tls=required to insist on TLS without a login, or \
                ?tls=off to send everything in plaintext. Prefer the environment, which other users cannot see: \
                SHOP_SMTP. Default: files in mail/ of the data directory.
                """, valueName: "url"))
    var smtp: String?

    @Option(
        help: ArgumentHelp(
            "The sender of the mails, whose name also signs them.",
            discussion: "Environment: SHOP_MAIL_FROM. Default: \(MailSettings().from).", valueName: "address"))
    var mailFrom: String?
}

/// The mail settings as text, which a cluster passes to its processes in their environment.
struct MailSettings: Sendable, Equatable {
    /// The URL with its password; nil writes files.
    var smtp: String?
    var from: String = "\(ShopMail.defaultShopName) <orders@shop.example>"

    func server(from name: String = "--smtp") throws -> SMTPSettings? {
        do { return try smtp.map(SMTPSettings.init(url:)) } catch { throw ValidationError("\(name): \(error)") }
    }

    func sender(from name: String = "--mail-from") throws -> MailAddress {
        guard let mailbox = MailAddress(from) else {
            throw ValidationError(
                "\(name): \(from.debugDescription) is not one mail address; use the form 'My Shop <shop@example.com>'")
        }
        return mailbox
    }

    func shopName() throws -> String {
        var name: String = from.contains("<") ? from.prefix { $0 != "<" }.trimmed : ""
        if name.count > 1, name.first == "\"", name.last == "\"" { name = name.dropFirst().dropLast().trimmed }
        return name.isEmpty ? try sender().domain : name
    }

    func summary(data: URL) -> String {
        (try? server()).map { "Mails are sent through \($0), from \(from)." }
            ?? "Mails are written to \(data.appending(path: "mail").path)."
    }

    /// - Throws: `ValidationError`, which never quotes the URL.
    mutating func read(_ flags: RunSettings.Given, _ environment: [String: String]) throws {
        if let (text, name) = RunSettings.pick(flags.smtp, "--smtp", environment, "SHOP_SMTP") {
            smtp = text
            _ = try server(from: name)
        }
        if let (text, name) = RunSettings.pick(flags.mailFrom, "--mail-from", environment, "SHOP_MAIL_FROM") {
            from = text
            _ = try sender(from: name)
        }
    }
}
