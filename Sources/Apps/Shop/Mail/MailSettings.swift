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

    /// Throws if a process that keeps no files would lose mails, or strand those that are queued in `data`.
    func checkStateless(data: URL) throws {
        guard server != nil else { throw AppError.invalid("set SHOP_SMTP: with APUS_STATELESS, mails cannot be files") }
        let queue: String = data.appending(path: "mail/outgoing").path
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: queue)) ?? []
        guard names.contains(where: { $0.hasSuffix(".eml") }) else { return }
        throw AppError("mails wait in \(queue); run without APUS_STATELESS until they are sent, or move them away")
    }

    func summary(data: URL) -> String {
        server.map { "Mails are sent through \($0), from \(from)." }
            ?? "Mails are written to \(data.appending(path: "mail").path)."
    }
}
