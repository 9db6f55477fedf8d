import ApusApp
import ApusText

/// The parts of the variables of `app.mail` that the shop shows to its buyers and its operator.
struct MailSettings: Sendable {
    static let dependency: Dependency<MailSettings> = Dependency("mail") { MailSettings($0.variables) }
    static let defaultSender: String = "Apus Shop <orders@shop.example>"

    private let variables: AppVariables

    init(_ variables: AppVariables) { self.variables = variables }

    /// The name of the sender, or else its domain.
    var shopName: String {
        var name: String = sender.contains("<") ? sender.prefix { $0 != "<" }.trimmed : ""
        if name.count > 1, name.first == "\"", name.last == "\"" { name = name.dropFirst().dropLast().trimmed }
        return name.isEmpty ? String(sender.split { "@>".contains($0) }.last ?? "") : name
    }

    func summary(data: String) -> String {
        variables.isSet("SMTP_URL") ? "Mails are sent by SMTP, from \(sender)." : "Mails are written to \(data)/mail."
    }

    private var sender: String { variables["MAIL_FROM"] ?? Self.defaultSender }
}
