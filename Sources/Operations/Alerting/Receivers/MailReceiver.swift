import ApusDocuments
import ApusPrimitives
import Foundation
import NIOSSL

/// Sends a notice as a mail of plain text.
struct MailReceiver: Sendable {
    /// Fields that `global` can give, with `smtp_` in front.
    private static let shared = [
        "from", "smarthost", "hello", "auth_username", "auth_password", "auth_password_file", "require_tls",
        "tls_config",
    ]
    static let globalFields = shared.map { "smtp_\($0)" }
    private static let ownHeaders = ["from", "to", "date", "content-type", "content-transfer-encoding", "mime-version"]
    private static let maxHeaderScalars = 300

    private let server: SMTPSession.Server
    private let from: String
    private let to: [String]
    private var headers: [(name: String, template: GoTemplate)] = []
    private let text: GoTemplate?

    init(_ node: PolicyNode, global: PolicyFields?) throws {
        let fields = try PolicyFields(
            node, allowing: Integration.commonFields + Self.shared + ["to", "headers", "text"])
        func given(_ name: String) -> PolicyNode? { fields[name] ?? global?["smtp_\(name)"] }
        let address = try (given("smarthost") ?? fields.require("smarthost")).value("host:port") { HostPort($0) }
        let password = try fields.secret("auth_password") ?? global?.secret("smtp_auth_password")
        server = SMTPSession.Server(
            host: address.host, port: address.port, hello: try given("hello")?.string().singleLine ?? "localhost",
            requiresTLS: try given("require_tls")?.bool() ?? true, tls: try .client(given("tls_config")),
            login: try given("auth_username").map { (try $0.string(), password ?? "") })
        from = try (given("from") ?? fields.require("from")).value("one mail address") {
            Self.addresses($0).flatMap { $0.count == 1 ? $0[0] : nil }
        }
        to = try fields.require("to").list().flatMap {
            try $0.value("mail addresses, separated by commas", Self.addresses)
        }
        for (name, node) in try fields["headers"]?.entries() ?? [] {
            guard !name.isEmpty, name.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != 0x3A }),
                !Self.ownHeaders.contains(name.lowercased())
            else {
                throw node.error("this header cannot be set")
            }
            headers.append((name, try node.parsed { try GoTemplate($0, for: .notice) }))
        }
        text = try fields["text"]?.parsed { try GoTemplate($0, for: .notice) }
    }

    func send(_ message: NoticeMessage) async throws {
        let (data, scope) = (message.templateData, TemplateScope(externalURL: message.externalURL))
        var own = headers.map { ($0.name, $0.template.text(for: data, in: scope)) }
        if !own.contains(where: { $0.0.lowercased() == "subject" }) { own.append(("Subject", message.subject)) }
        let date = HTTPDate(unixSeconds: Int64(Date().timeIntervalSince1970)).description.replacing(
            "GMT", with: "+0000")
        let body = (text?.text(for: data, in: scope) ?? message.text).replacing("\n", with: "\r\n")
        // In Base64 no line is too long, begins with a dot, or needs a server that takes eight bits.
        let lines =
            own.map { "\($0): \(Self.encoded($1))" } + [
                "From: \(from)", "To: \(to.joined(separator: ",\r\n "))", "Date: \(date)",
                "Message-ID: <\(UUID().uuidString)\(from.drop { $0 != "@" })>", "Auto-Submitted: auto-generated",
                "MIME-Version: 1.0", "Content-Type: text/plain; charset=utf-8", "Content-Transfer-Encoding: base64", "",
                Data(body.utf8).base64EncodedString(options: .lineLength76Characters),
            ]
        try await SMTPSession.send(lines.joined(separator: "\r\n"), from: from, to: to, through: server)
    }

    /// One line; as encoded words (RFC 2047) unless it is plain ASCII.
    private static func encoded(_ value: String) -> String {
        let scalars = Array(value.singleLine.unicodeScalars.prefix(maxHeaderScalars))
        let text = String(String.UnicodeScalarView(scalars))
        guard !scalars.allSatisfy(\.isASCII) || text.contains("=?") else { return text }
        return stride(from: 0, to: scalars.count, by: 11)
            .map { "=?utf-8?b?\(String(String.UnicodeScalarView(scalars[$0...].prefix(11))).base64)?=" }.joined(
                separator: "\r\n ")
    }

    /// Of `a@example.com, Name <b@example.com>`; nil if one is no address.
    private static func addresses(_ text: String) -> [String]? {
        let all = text.split(separator: ",").map { part in
            String((part.split(separator: "<").last ?? part).prefix { $0 != ">" }.unicodeScalars.trimmed)
        }
        let areValid = all.allSatisfy {
            $0.split(separator: "@").count == 2 && $0.utf8.allSatisfy { (0x21...0x7A).contains($0) && $0 != 0x3B }
        }
        return areValid && !all.isEmpty ? all : nil
    }
}
