import ApusMail
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Runs the components as `run` does.
struct MailTransportTests {
    private typealias Counter = MailRoom.Counter

    private let directory: TemporaryDirectory
    private let sender = "Pöst <post@example.com>"

    init() throws {
        directory = try TemporaryDirectory()
    }

    private func run(
        _ variables: [String: String], _ body: @escaping @Sendable (ComponentContext) async throws -> Void = { _ in }
    )
        async throws
    {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let all = variables.merging(["APUS_DATA": directory.file("data")]) { $1 }
        let settings = try AppEnvironment(of: MailRoom.name, all).runtime(for: [Counter.name])
        let app = try await AppAssembly(MailRoom.self, running: [Counter.self], settings: settings, logger: logger)
        try await closing(app.runtime.close) {
            try await AppProcess.run(app.services, logger: logger) { () async throws -> Void in
                try await app.runtime.waitUntilReady()
                try await body(app.contexts[0])
            }
        }
    }

    @Test(.tags(.system)) func `a server gets users' text as text, over one encrypted connection`() async throws {
        try await MailServer.run(.startTLS) { server in
            let mail = Mail(
                to: Mail.address("ann@example.com", name: "Ann \"A\" <eve@example.com>,\r\nBcc: x"),
                cc: ["Jörg <jörg@example.com>"], bcc: ["hidden@example.com"], replyTo: "help@example.com",
                subject: "Grüße\r\nBcc: eve@example.com", text: "Süß\n.\nend", html: "<p>Süß</p>",
                headers: ["List-Unsubscribe": "<https://example.com/u?id=1>"])
            try await run(["SMTP_URL": server.url, "MAIL_FROM": sender]) { try await $0.mail.send(mail, id: "one") }
            let received = try server.mails()
            #expect(received.flatMap(\.to) == ["ann@example.com", "jörg@example.com", "hidden@example.com"])
            #expect(Set(received.map(\.connection)).count == 1)
            let first = try #require(received.first)
            #expect(first.isEncrypted)
            #expect(first.subject == "Grüße  Bcc: eve@example.com")
            #expect(first.text == mail.text)
            #expect(first.html == mail.html)
            #expect(first.headers["From"] == sender)
            #expect(first.headers["To"] == #""Ann \"A\" <eve@example.com>,  Bcc: x" <ann@example.com>"#)
            #expect(first.headers["Cc"] == mail.cc[0])
            #expect(first.headers["Reply-To"] == mail.replyTo)
            #expect(first.headers["List-Unsubscribe"] == mail.headers["List-Unsubscribe"])
            #expect(first.headers["Message-ID"] == "<one@example.com>")
            #expect(!first.headers.values.joined().contains("hidden"))
        }
    }

    @Test(.tags(.system)) func `the responses of a server decide what is retried`() async throws {
        try await MailServer.run { server in
            try await run(["SMTP_URL": server.url, "MAIL_FROM": sender]) { app in
                let cases: [([String: String], FailureClass)] = [
                    (["MAIL": "530 log in"], .outage), (["DATA": "554 quota"], .temporary),
                    (["ann@example.com": "450 <Ann@example.com> greylisted"], .temporary),
                    (["ann@example.com": "550 5.1.1 no such user"], .permanent),
                ]
                for (responses, expected) in cases {
                    try server.respond(responses)
                    let problem = try await #require(throws: Problem.self) {
                        try await app.mail.send(Mail(to: "ann@example.com", subject: "Hi"))
                    }
                    #expect(problem.failureClass == expected)
                    #expect(!"\(problem)".lowercased().contains("ann@"))
                }
                try await app.database.transaction { sql in
                    try app.mail.enqueue(Mail(to: ["ann@example.com", "bob@example.com"], subject: "Hi"), in: sql)
                }
                try await eventually {
                    try await app.database.query(
                        "SELECT 1 FROM apus_workflows WHERE phase = 'failed' AND error LIKE '%5.1.1%'"
                    )
                    .count == 1
                }
                #expect(try server.mails().map(\.to) == [["bob@example.com"]])
            }
        }
    }

    @Test func `any server but the loopback needs TLS, unless its URL turns that off`() throws {
        let cases: [String: SMTPSettings.StartTLS] = [
            "smtp://mail.example": .required, "smtp://mail.example?tls=auto": .required,
            "smtp://mail.example?tls=off": .off, "smtp://127.0.0.1:1025": .auto, "smtp://localhost": .auto,
        ]
        for (url, mode) in cases {
            let variables = ["SMTP_URL": url, "MAIL_FROM": sender]
            #expect(
                try MailVariables(AppVariables(variables), secrets: SecretSource(variables)).server?.startTLS == mode)
        }
    }

    @Test func `a start outside development names what is missing before it touches data`() async throws {
        for variables in [
            ["APUS_HOST": "0.0.0.0"], ["APUS_DEV_MAIL": "0"], ["NOTIFY_SOCKET": directory.file("notify")],
        ] {
            await expectAppError("set SMTP_URL") { try await run(variables) }
        }
        await expectAppError("set MAIL_FROM") { try await run(["SMTP_URL": "smtp://mail.example"]) }
        await expectAppError("MAIL_FROM is not") {
            try await run(["SMTP_URL": "smtp://mail.example", "MAIL_FROM": "post"])
        }
        await expectAppError("SMTP_URL: invalid") { try await run(["SMTP_URL": "mail.example", "MAIL_FROM": sender]) }
        #expect(!FileManager.default.fileExists(atPath: directory.file("data")))
    }

    @Test func `during development a mail becomes a file`() async throws {
        try await run(["APUS_DEV_MAIL": "1"]) {
            try await $0.mail.send(Mail(to: "ann@example.com", subject: "Hello", text: "Hi"), id: "one")
        }
        let text = try String(contentsOfFile: directory.file("data/mail/one.eml"), encoding: .utf8)
        #expect(text.contains("To: <ann@example.com>\r\nSubject: Hello\r\n"))
    }

    @Test func `files are written together, and are removed by their text or their age`() async throws {
        let path = directory.file("data/mail")
        try await run(["APUS_DEV_MAIL": "quiet"]) { app in
            func names() throws -> [String] {
                try FileManager.default.contentsOfDirectory(atPath: path).filter { $0 != ".drafts" }.sorted()
            }
            try FileManager.default.removeItem(atPath: path)
            let mails = ["a", "b", "c", "in valid"].map { (mail: Mail(to: "\($0)@example.com", subject: ""), id: $0) }
            #expect(try await Array(app.mail.send(each: mails + mails).keys) == ["in valid"])
            #expect(try names() == ["a.eml", "b.eml", "c.eml"])

            let files = try #require(app.mail.files)
            try await files.remove { $0.contains("<a@example.com>") }
            try FileManager.default.setAttributes([.modificationDate: Date.now - 7_200], ofItemAtPath: path + "/b.eml")
            try await files.remove(olderThan: .seconds(3_600))
            #expect(try names() == ["c.eml"])
        }
    }
}
