import ApusApp
import ApusMail
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

@Suite(.tags(.system)) struct MailRelayTests {
    private let data: TemporaryDirectory
    private let log: Locked<[String]> = Locked([])

    init() throws { data = try TemporaryDirectory() }

    /// Starts an instance, queues a mail for each name, and sends those that are due after `seconds`.
    private func run(_ url: String, adding names: [String] = [], after seconds: Double) async throws {
        let spools: MailSpools = try MailSpools(in: data.url, for: "mail-1", usesSMTP: true)
        let sender: MailAddress = try MailSettings(smtp: nil, from: nil).sender
        let service: MailService = MailService(spools: spools, sender: sender, users: PeerStub().peer)
        for name in names {
            try await service.send(
                MailRPC.Request(
                    id: name, userID: name, name: name, email: "\(name)@example.com", subject: name, text: ""))
        }
        let logger: Logger = Logger(label: "") { _ in LogRecorder(log) }
        try await MailRelay(spools, instance: "mail-1", server: SMTPSettings(url: url), sender: sender, logger: logger)
            .sendDue { .now + seconds }
    }

    /// Returns the value of `shop_mail_delay_seconds` after `seconds`.
    private func delay(after seconds: Double) async throws -> Double {
        try await MailDelays(MailSpools(in: data.url, for: "mail-1", usesSMTP: true)).longest(at: .now + seconds)
    }

    @Test func `outages and restarts lose no mail, and repetitions add none`() async throws {
        try await MailServer.run(.startTLS) { server in
            await #expect(throws: SMTPError.self) {
                try await run(server.url.replacing("p%40ss", with: "wrong"), adding: ["a", "b"], after: 1)
            }
            try server.respond(["MAIL": "421 shutting down"])
            await #expect(throws: SMTPError.self) { try await run(server.url, after: 1) }
            #expect(try await delay(after: 1_000) > 900)
            try server.respond([:])
            try await run(server.url, after: 365 * 86_400)
            #expect(try await delay(after: 1_000) == 0)
            try await run(server.url, adding: ["a"], after: 1)
            #expect(try server.mails().map(\.subject) == ["a", "b"])
            #expect(try Set(server.mails().map(\.connection)).count == 1)
            #expect(try FileManager.default.contentsOfDirectory(atPath: data.file("mail/outgoing")) == [".drafts"])
        }
    }

    @Test func `a mail waits for a corrected sender, and account mails go first`() async throws {
        try await MailServer.run { server in
            let wrong = try #require(MailAddress("wrong@example.com"))
            let buyer = try #require(MailAddress("a@example.com"))
            let order = ShopMail(id: "a", userID: "a", subject: "order", text: "", unixSeconds: 0)
            try await MailSpools(in: data.url, for: "mail-2", usesSMTP: true).target
                .add([order.file(from: wrong, to: buyer, named: "a")])
            try server.respond(["a@example.com": "553 5.7.1 Sender address rejected", "b@example.com": "450 busy"])
            try await run(server.url, adding: ["b"], after: 1)
            #expect(log.withLock { $0 }.map { $0.contains("450 busy") } == [true, false])
            try server.respond([:])
            try await run(server.url, after: 600)
            #expect(try server.mails().map { $0.headers["From"]?.contains("wrong") } == [false, false])
        }
    }

    @Test func `a quota keeps mails for five days from their first deferral, with a growing backoff`() async throws {
        try await MailServer.run { server in
            let quota = "550 5.4.5 Daily user sending limit exceeded"
            let start: Double = 10 * 86_400
            func attempts() -> Int { log.withLock { $0 }.count { $0.contains(quota) } }
            try server.respond(["DATA": quota])
            try await run(server.url, adding: ["a", "b"], after: start)
            // Each run is a restart, which resets neither the backoff nor the five days.
            for (seconds, count) in [(400.0, 4), (450, 4), (4 * 86_400, 6), (4 * 86_400 + 1_700, 6)] {
                try await run(server.url, after: start + seconds)
                #expect(attempts() == count)
            }
            try server.respond(["a@example.com": quota])
            try await run(server.url, adding: ["c"], after: start + 5 * 86_400 - 3_600)
            #expect(try server.mails().map(\.subject) == ["c", "b"])
            #expect(try !Mails.names(in: data.path).contains("a.eml"))
            try await run(server.url, after: start + 5 * 86_400 + 60)
            try #require(try Mails.names(in: data.path).contains("a.eml"))

            // A mail that is moved back gets five more days.
            try FileManager.default.moveItem(atPath: data.file("mail/a.eml"), toPath: data.file("mail/outgoing/a.eml"))
            try await run(server.url, after: start + 6 * 86_400)
            #expect(try attempts() == 9 && !Mails.names(in: data.path).contains("a.eml"))
        }
    }

    @Test func `a deferred mail delays no other, and a rejected one is logged and kept`() async throws {
        try await MailServer.run { server in
            try server.respond(["a@example.com": "452 4.2.2 full", "b@example.com": "550 no such user"])
            try await run(server.url, adding: ["a", "b", "c"], after: 200)
            try server.respond([:])
            try await run(server.url, after: 1)
            #expect(try server.mails().map(\.subject) == ["c"])
            #expect(try await delay(after: 1_200) > 900)
            try await run(server.url, after: 600)
            #expect(try await delay(after: 1_200) == 0)
            #expect(try server.mails().map(\.subject) == ["c", "a"])
            #expect(try Mails.names(in: data.path).contains("b.eml"))
            for text in ["452 4.2.2 full", "550 no such user"] {
                #expect(log.withLock { $0 }.count { $0.contains(text) } == 1)
            }
        }
    }
}
