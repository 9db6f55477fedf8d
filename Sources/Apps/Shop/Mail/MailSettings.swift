import ApusApp
import ApusMail
import ApusText
import Foundation

/// The mail server and the sender.
struct MailSettings: Sendable {
    static let defaultSender: String = "\(ShopMail.defaultShopName) <orders@shop.example>"

    /// Nil writes files.
    let server: SMTPSettings?
    let sender: MailAddress
    private let from: String

    /// - Throws: `AppError.invalid`, which never quotes the URL.
    init(smtp: String?, from: String?) throws {
        do { server = try smtp.map(SMTPSettings.init(url:)) } catch { throw AppError.invalid("SHOP_SMTP: \(error)") }
        self.from = from ?? Self.defaultSender
        guard let mailbox = MailAddress(self.from) else {
            throw AppError.invalid(
                "SHOP_MAIL_FROM: \(self.from.debugDescription) is not one mail address; use the form 'My Shop <shop@example.com>'"
            )
        }
        sender = mailbox
    }

    var shopName: String {
        var name: String = from.contains("<") ? from.prefix { $0 != "<" }.trimmed : ""
        if name.count > 1, name.first == "\"", name.last == "\"" { name = name.dropFirst().dropLast().trimmed }
        return name.isEmpty ? sender.domain : name
    }

    func summary(data: URL) -> String {
        server.map { "Mails are sent through \($0), from \(from)." }
            ?? "Mails are written to \(data.appending(path: "mail").path)."
    }
}
