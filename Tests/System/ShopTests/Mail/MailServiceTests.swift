import ApusApp
import ApusCoordination
import ApusMessaging
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import shop

struct MailServiceTests {
    private static let event = """
        {"event":"placed","order_id":"A1","user_id":"ada","time_ms":1700000000999,"total":300,"currency":"EUR",
         "lines":[{"product_id":"mug","name":"Mug","unit_price":150,"quantity":2,"total":300}]}
        """

    private let data: TemporaryDirectory
    private let lookups = Locked([String]())
    private var file: String { data.file("mail/A1.placed.eml") }

    init() throws { data = try TemporaryDirectory() }

    private func service(_ instance: String = "mail-1", name: String = "Ada") throws -> MailService {
        let addresses = ["ada": "ada@example.com", "eve": "eve@example.com\r\nBcc: all"]
        let users = PeerStub()
            .on(UserRPC.findAll) { [lookups] ids in
                lookups.withLock { $0 += ids }
                return ids.compactMap { id in
                    addresses[id].map {
                        UserAPI.UserResponse(Account(id: id, name: name, email: $0, encodedHash: "", createdAt: 0))
                    }
                }
            }
            .on(UserRPC.deleted) { ids in ids.filter { $0 == "gone" } }
        return try MailService(
            spools: MailSpools(in: data.url, for: instance, usesSMTP: false),
            sender: MailSettings(smtp: nil, from: nil).sender, users: users.peer)
    }

    @Test(arguments: [
        (#""confirmed""#, 0, "confirmed", "Your order is confirmed. It is free, so there is nothing to pay."),
        (
            #""cancelled","refund":true,"reason":"Refunded: Broken""#, 300, "refunded",
            "refunded 3.00 EUR to your card.\nBroken"
        ),
        (#""cancelled","refund":true,"reason":"Refunded.""#, 0, "cancelled", "you pay nothing."),
    ])
    func `refunds and free orders have their own wording`(kind: String, total: Int, subject: String, text: String)
        throws
    {
        let json: String = Self.event.replacing(#""placed""#, with: kind).replacing("300", with: "\(total)")
        let mail: ShopMail = ShopMail(try OrderEvent(Message(json)), contents: nil, origin: "")
        #expect(mail.subject.hasSuffix(subject) && mail.text.contains(text + "\n\n"))
    }

    @Test func `every instance erases a deleted account, and drops its later events`() async throws {
        let store: EmbeddedStore = EmbeddedStore()
        let instances: [(MailErasures, MailService)] = try ["mail-1", "mail-2"].map {
            (MailErasures(store: store, instance: $0), try service($0))
        }
        for (erasures, service) in instances {
            try await erasures.register()
            #expect(try await service.send([Message(Self.event)]).isEmpty)
        }
        try Data("To: <ada@example.com>\r\n\r\n".utf8).write(to: URL(filePath: data.file("mail/old.eml")))
        try await instances[0].1.send(
            MailRPC.Request(
                id: "B.reset", userID: "bob", name: "Bob", email: "bob@example.com", subject: "",
                text: "X-Shop-User: ada"))
        try await instances[0].0.add(
            MailRPC.Account(userID: "ada", addressDigest: ShopMail.digest(of: "ada@example.com")))
        try await instances[0].0.add(MailRPC.Account(userID: "ada"))
        for (erasures, service) in instances {
            try await erasures.apply(to: service)
            #expect(
                try await service.send([Message(Self.event), Message(Self.event.replacing("ada", with: "gone"))])
                    .isEmpty)
            #expect(try Data(contentsOf: URL(filePath: data.file("mail/.drafts/\(erasures.instance).journal"))).isEmpty)
        }
        #expect(try Mails.names(in: data.path) == ["B.reset.eml"])
    }

    @Test func `a foreign parser reads the mail, and no text becomes a header`() async throws {
        let name = "=41 \r\nBcc: eve@example.com " + String(repeating: "é", count: 600)
        #expect(try await service(name: name).send([Message(Self.event)]).isEmpty)
        let script = """
            import email, email.policy, sys
            raw = open(sys.argv[1], "rb").read()
            assert all(len(line) <= 78 and line.isascii() for line in raw.split(b"\\r\\n"))
            mail = email.message_from_bytes(raw, policy=email.policy.strict)
            print(mail["to"], mail["bcc"], mail["subject"], mail["date"].datetime, mail.get_content(), sep="|")
            """
        let read = try await ForeignProgram(["python3", "-X", "utf8", "-c", script, file]).run()
        #expect(
            read.hasPrefix(
                "ada@example.com|None|Your order A1 was placed|2023-11-14 22:13:20+00:00|Hello \(name.replacing("\r\n", with: "")),"
            ))
        #expect(read.contains("2 x Mug: 3.00 EUR"))
    }

    @Test func `a repetition leaves the first mail as it is, also on another instance`() async throws {
        #expect(try await service().send([Message(Self.event)]).isEmpty)
        #expect(try await service("mail-2", name: "Augusta").send([Message(Self.event)]).isEmpty)
        #expect(try Mails.names(in: data.path) == ["A1.placed.eml"])
        #expect(try String(contentsOfFile: file, encoding: .utf8).contains("Hello Ada,"))
    }

    @Test(arguments: [
        ("A1", "../A1", "invalid order_id"), ("A1", #"A1\r\nBcc: x"#, "invalid order_id"), ("{", "", "Invalid JSON"),
        ("1700000000999", "-1", "invalid time_ms"),
        ("currency", "money", #""currency" is missing"#), ("ada", "bob", "no user bob"),
        ("ada", "eve", "no valid e-mail"),
    ])
    func `an event that can have no mail is poison`(part: String, replacement: String, reason: String) async throws {
        let texts = [Self.event.replacing(part, with: replacement), Self.event.replacing("A1", with: "B2")]
        let failures = try await service().send(texts.map { Message($0) })
        #expect((failures[0] as? PoisonMessage)?.description.contains(reason) == true, "\(failures)")
        #expect(failures.count == 1)
        #expect(try Mails.names(in: data.path) == ["B2.placed.eml"])
    }

    @Test func `an event of an unknown kind waits for another version`() async throws {
        let failures = try await service().send([Message(Self.event.replacing("placed", with: "lost"))])
        #expect(failures[0] is UnreadableMessage, "\(failures)")
    }

    @Test func `a mail waits for its order's partition, and delays no other`() async throws {
        var service = try service()
        service.findOrders = { keys in [keys[0]: .failure(Problem.unavailable("No owner."))] }
        let failures = try await service.send([Self.event, Self.event.replacing("A1", with: "B2")].map { Message($0) })
        #expect(failures.count == 1 && failures[0] is HandlerOutage)
        #expect(try Mails.names(in: data.path) == ["B2.placed.eml"])
    }

    @Test(arguments: [(#","has_address":false"#, 0), (#","has_address":true"#, 1), ("", 1)])
    func `the two mails of an order need at most one lookup`(member: String, lookupCount: Int) async throws {
        let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 3, quantity: 1, total: 3)
        let address = Address(name: "Ada", street: "1 Swift Lane", postalCode: nil, city: "Bath", country: "UK")
        let asked = Locked(0)
        var service = try service()
        service.findOrders = { keys in
            asked.withLock { $0 += keys.count }
            return [keys[0]: .success(OrderContents(key: keys[0], lines: [line], address: address))]
        }
        let head = #"{"order_id":"A1","user_id":"ada","time_ms":0,"total":3,"currency":"EUR","event":"#
        let lines = String(decoding: try JSONCoding.encode([line]), as: UTF8.self)
        for tail in [#""placed","lines":\#(lines)\#(member)}"#, #""confirmed"}"#] {
            #expect(try await service.send([Message(head + tail)]).isEmpty)
        }
        #expect(asked.withLock { $0 } == lookupCount)
        for name in ["A1.placed.eml", "A1.confirmed.eml"] {
            let text = try String(contentsOf: data.url.appending(path: "mail/" + name), encoding: .utf8)
            #expect(text.contains("1 x Mug") && text.contains("1 Swift Lane") == (lookupCount == 1))
        }
    }

    @Test func `the shipping address of a deleted account does not stay in memory`() async throws {
        let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 3, quantity: 1, total: 3)
        let asked = Locked(0)
        var service = try service()
        service.findOrders = { keys in
            asked.withLock { $0 += keys.count }
            return [keys[0]: .success(OrderContents(key: keys[0], lines: [line]))]
        }
        _ = try await service.send([Message(Self.event)])
        try await service.forget([MailRPC.Account(userID: "ada")])
        for _ in 0..<2 { _ = try await service.send([Message(Self.event)]) }
        #expect(asked.withLock { $0 } == 3)
    }

    @Test func `a user is looked up once for many mails, also of events with unknown fields`() async throws {
        let service = try service()
        for batch in [0..<10, 10..<20] {
            let messages = batch.map { Message(Self.event.replacing(#""A1""#, with: #""A\#($0)","later":1"#)) }
            #expect(try await service.send(messages).isEmpty)
        }
        #expect(try Mails.names(in: data.path).count == 20)
        #expect(lookups.withLock { $0 } == ["ada"])
    }
}
