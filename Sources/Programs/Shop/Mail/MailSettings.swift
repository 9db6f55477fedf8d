import ApusMail
import ApusText
import Foundation

struct MailSettings: Sendable {
    static let defaultSender: String = "\(ShopMail.defaultShopName) <orders@shop.example>"

    /// Nil writes files.
    let server: SMTPSettings?
    let sender: MailAddress
    /// The sender as the operator has written it.
    let from: String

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
