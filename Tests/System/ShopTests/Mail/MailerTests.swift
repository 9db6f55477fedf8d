import ApusPrimitives
import ApusTesting
import Foundation
import TestSupport
import Testing

@testable import shop

/// Tests the mailer as it runs with a server. Ada has an account, and `gone` has deleted hers.
struct MailerTests {
    private static let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 150, quantity: 2, total: 300)
    private static let reset = MailRPC.Request(
        id: "A.reset", userID: "ada", name: "Ada", email: "ada@example.com", subject: "Reset", text: "secret link")

    private static func peers() throws -> [Fake] {
        let json = #"{"id": "ada", "name": "Ada\r\nBcc: eve", "email": "ada@example.com", "created_at": ""}"#
        let ada = try JSONCoding.decode(UserAPI.UserResponse.self, from: Array(json.utf8))
        let address = Address(name: "Ada", street: "1 Swift Lane", postalCode: nil, city: "Bath", country: "UK")
        return [
            UserRPC.findAll.faked { $0.contains("ada") ? [ada] : [] },
            UserRPC.deleted.faked { $0.filter { $0 == "gone" } },
            OrderRPC.contents.faked { $0.map { OrderContents(key: $0, lines: [line], address: address) } },
        ]
    }

    private func event(_ kind: OrderEvent.Kind, _ order: String, of user: String = "ada") -> OrderEvent {
        OrderEvent(kind: kind, orderID: order, userID: user, time: 0, total: 300, currency: "EUR")
    }

    @Test(
        arguments: [
            (OrderEvent.Kind.confirmed, "", 0, "confirmed", "It is free, so there is nothing to pay."),
            (.cancelled, "Refunded: Broken", 300, "refunded", "refunded 3.00 EUR to your card.\nBroken"),
            (.cancelled, "Refunded.", 0, "cancelled", "you pay nothing."),
        ] as [(OrderEvent.Kind, String, Int64, String, String)])
    func `refunds and free orders have their own wording`(
        kind: OrderEvent.Kind, reason: String, total: Int64, subject: String, text: String
    ) {
        let event = OrderEvent(
            kind: kind, orderID: "A1", userID: "ada", time: 0, total: total, currency: "EUR", reason: reason,
            refund: kind == .cancelled)
        let mail = ShopMail(event, contents: nil, origin: "")
        #expect(mail.subject.hasSuffix(subject))
        #expect(mail.text.contains(text + "\n\n"))
    }

    @Test func `each event has one mail, an order at most one lookup, and a deleted account none`() async throws {
        try await Shop.test(faking: Self.peers(), logLevel: .critical) { app in
            var plain = event(.placed, "B2")
            plain.lines = [Self.line]
            plain.hasAddress = false
            let events = [
                event(.placed, "A1"), event(.confirmed, "A1"), plain, event(.confirmed, "B2"),
                event(.placed, "C3", of: "gone"), event(.placed, "D4", of: "nobody"),
            ]
            app.allowFailures(of: Mailer.mailOrder.name)
            for event in events { try app.publish(OrderEvent.event, event, key: event.orderID) }
            try await app.settled()

            let mails = app.mails(to: "ada@example.com")
            #expect(app.mails.count == 4)
            for mail in mails {
                #expect(mail.text.hasPrefix("Hello Ada Bcc: eve,\n"))
                #expect(mail.text.contains("2 x Mug: 3.00 EUR"))
                #expect(mail.text.contains("1 Swift Lane") == mail.subject.contains("A1"))
            }
            #expect(app.calls(to: OrderRPC.contents).count == 1)
            let unsent = try await app.database(of: Mailer.self).query(
                "SELECT order_id FROM unsent_mails", as: String.self)
            #expect(unsent == ["D4"])
        }
    }

    @Test func `mails outlast an outage and a crash, and keep their order`() async throws {
        try await Shop.test(faking: Self.peers() + [.mail { _, _ in .unavailable }], logLevel: .critical) { app in
            for kind in [OrderEvent.Kind.placed, .confirmed, .cancelled] {
                try app.publish(OrderEvent.event, event(kind, "A1"), key: "A1")
            }
            try await app.advance(by: .seconds(3_600))
            try await app.crash(Mailer.self)
            app.fake(try Self.peers() + [.mail { _, _ in .accepted }])
            try await app.settled()
            #expect(app.mails.map(\.subject) == ["placed", "confirmed", "cancelled"].map { "Your order A1 was \($0)" })
        }
        #expect(Mailer.retry.maxDelay * (Mailer.retry.maxAttempts - 10) >= .seconds(5 * 86_400))
    }

    @Test func `a deferred mail delays no other, and a rejected one is not retried`() async throws {
        let attempts = Locked([String]())
        let server = Fake.mail { mail, _ in
            attempts.withLock { $0.append(mail.subject) }
            return mail.subject.contains("A1") ? .deferred : mail.subject.contains("B2") ? .rejected : .accepted
        }
        try await Shop.test(faking: Self.peers() + [server], logLevel: .critical) { app in
            for order in ["A1", "B2", "C3"] { try app.publish(OrderEvent.event, event(.placed, order), key: order) }
            try await app.advance(by: .seconds(10))
            #expect(app.mails.map(\.subject) == ["Your order C3 was placed"])
            let subjects = attempts.withLock { $0 }
            #expect(subjects.count { $0.contains("A1") } > 1)
            #expect(subjects.count { $0.contains("B2") } == 1)
        }
    }

    @Test func `a reset passes a backlog, and fails instead of being stored`() async throws {
        let isUp = Locked(false)
        let server = Fake.mail { mail, _ in mail.subject == "Reset" && isUp.withLock { $0 } ? .accepted : .deferred }
        try await Shop.test(faking: Self.peers() + [server], logLevel: .critical) { app in
            for number in 1...10 { try app.publish(OrderEvent.event, event(.placed, "A\(number)")) }
            await #expect(throws: Problem.self) { try await app.peer(Mailer.self).call(MailRPC.send, Self.reset) }
            isUp.withLock { $0 = true }
            try await app.advance(by: .seconds(1))
            #expect(app.mails.isEmpty)
            _ = try await app.peer(Mailer.self).call(MailRPC.send, Self.reset)
            #expect(app.mails.map(\.subject) == ["Reset"])
        }
    }
}
