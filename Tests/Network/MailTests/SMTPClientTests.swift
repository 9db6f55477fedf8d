import TestSupport
import TestTiers
import Testing

@testable import ApusMail

struct SMTPClientTests {
    private static let long: String = String(repeating: "é😀 x", count: 60)
    private static let text: String = ".\n..\n.a \n=41\r.\r\u{0}\n" + String(repeating: ".", count: 2000) + long

    private func send(to names: [String], with client: SMTPClient) async throws -> [String: SMTPError] {
        let sender: MailAddress = try #require(MailAddress("Zoë's Shop <shop@bücher.example>"))
        let recipients: [MailAddress] = names.compactMap { MailAddress("\($0)@example.com") }
        let message: MailMessage = MailMessage(
            id: "a.1\r\n", from: sender, to: recipients, subject: "Hi\r\nBcc: \(Self.long)", text: Self.text,
            unixSeconds: 0)
        return await client.send(message.bytes, from: sender, to: recipients)
    }

    @Test(.tags(.system), arguments: MailServer.Mode.allCases)
    func `any text arrives unchanged, and mails share a connection`(mode: MailServer.Mode) async throws {
        try await MailServer.run(mode) { server in
            let client: SMTPClient = SMTPClient(try SMTPSettings(url: server.url))
            #expect(try await send(to: ["ann"], with: client) == [:])
            let errors: [String: SMTPError] = try await send(to: ["zoë"], with: client)
            #expect(errors.values.map(\.isPermanent) == (mode == .plain ? [true] : []))
            #expect(try await send(to: ["bob"], with: client) == [:])
            let mails: [MailServer.Mail] = try server.mails()
            #expect(mails.count == 3 - errors.count && Set(mails.map(\.connection)).count == 1)
            for mail in mails {
                #expect(mail.text == Self.text && mail.subject == "Hi  Bcc: \(Self.long)")
                #expect(mail.headers["From"] == "Zoë's Shop <shop@xn--bcher-kva.example>")
                #expect(mail.headers["Message-ID"] == "<a.1__@xn--bcher-kva.example>")
                #expect(mail.isEncrypted == (mode != .plain))
            }
        }
    }

    @Test(.tags(.system)) func `each recipient has its own outcome`() async throws {
        try await MailServer.run { server in
            try server.respond([
                "full@example.com": "452 full", "gone@example.com": "550-no such\r\n550 user",
                "bye@example.com": "421 closing",
            ])
            let errors: [String: SMTPError] = try await send(
                to: ["a", "full", "gone", "b", "bye", "c", "a", "d", "e"],
                with: SMTPClient(SMTPSettings(url: server.url)))
            #expect(
                errors.mapValues(\.isPermanent) == [
                    "full@example.com": false, "gone@example.com": true, "bye@example.com": false,
                ])
            #expect(errors["gone@example.com"]?.description.hasSuffix("550 no such user") == true)
            #expect(try server.mails().map { $0.to.map { $0.prefix(1) }.joined() } == ["ab", "cd", "e"])
        }
    }

    @Test(.tags(.system)) func `a wrong or missing login and an untrusted certificate affect all mail`() async throws {
        try await MailServer.run(.startTLS) { server in
            let urls: [String: String] = [
                "535": server.url.replacing("p%40ss", with: "wrong"),
                "530": "smtp://localhost:\(server.port)?ca=\(server.authorityFile)",
                "TLS handshake": String(server.url.prefix { $0 != "?" }),
            ]
            for (reason, url) in urls {
                let error: SMTPError = try #require(
                    try await send(to: ["a"], with: SMTPClient(SMTPSettings(url: url))).values.first)
                #expect(error.affectsAllMail && error.description.contains(reason), "\(error)")
            }
        }
    }

    @Test(arguments: [
        ("localhost", true), ("127.0.0.2:25", true), ("[::1]", true), ("mail.example", false),
        ("127.0.0.1.example", false), ("mail.example?tls=off", true),
    ])
    func `a password needs TLS, except on the loopback or on request`(host: String, isAllowed: Bool) throws {
        #expect(try SMTPSettings(url: "smtp://a:b@\(host)").allowsPlaintextLogin == isAllowed)
    }

    @Test(arguments: [
        "a:secret@h", "http://a:secret@h", "smtp://a:secret", "smtp://a:secret@", "smtp://a:1/secret@h",
        "smtp://a:secret%@h",
        "smtp://secret@h", "smtp://h:0", "smtp://h?secret=1", "smtp://h?tls=secret", "smtps://h?tls=off",
        "smtp://h?ca=/missing",
    ])
    func `an invalid URL is rejected without being quoted`(url: String) {
        let error: SMTPError? = #expect(throws: SMTPError.self) { try SMTPSettings(url: url) }
        #expect(error?.description.contains("secret") == false)
    }

    @Test(arguments: ["", "a", "a@", "a@b, c@d", "A <a@b>, C <c@d>", "a@b>\r\nDATA", "A\r\nBcc: c@d <a@b>"])
    func `anything but one address is rejected`(text: String) { #expect(MailAddress(text) == nil) }
}
