import ApusApp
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
        return MailService(folder: try FileSpool(at: data.url.appending(path: "mail"), for: instance)) {
            [lookups] ids in
            lookups.withLock { $0 += ids }
            return ids.compactMap { id in
                addresses[id].map { UserAPI.UserResponse(User(id: id, name: name, email: $0, createdAt: 0)) }
            }
        }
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
            read.hasPrefix("ada@example.com|None|Your order A1 was placed|2023-11-14 22:13:20+00:00|Hello \(name),"))
        #expect(read.contains("2 x Mug: 3.00 EUR"))
    }

    @Test func `a repetition leaves the first mail as it is, also on another instance`() async throws {
        #expect(try await service().send([Message(Self.event)]).isEmpty)
        #expect(try await service("mail-2", name: "Augusta").send([Message(Self.event)]).isEmpty)
        #expect(try Mails.names(in: data.path) == ["A1.placed.eml"])
        #expect(try String(contentsOfFile: file, encoding: .utf8).contains("Hello Ada,"))
    }

    @Test(arguments: [
        ("A1", "../A1", "invalid order_id"), ("A1", #"A1\r\nBcc: x"#, "invalid order_id"), ("{", "", "invalid JSON"),
        ("placed", "lost", "invalid event"), ("1700000000999", "-1", "invalid time_ms"),
        ("currency", "money", "currency is missing"), ("ada", "bob", "no user bob"), ("ada", "eve", "no valid e-mail"),
    ])
    func `an event that can have no mail is poison`(part: String, replacement: String, reason: String) async throws {
        let texts = [Self.event.replacing(part, with: replacement), Self.event.replacing("A1", with: "B2")]
        let failures = try await service().send(texts.map { Message($0) })
        #expect((failures[0] as? PoisonMessage)?.description.contains(reason) == true, "\(failures)")
        #expect(failures.count == 1)
        #expect(try Mails.names(in: data.path) == ["B2.placed.eml"])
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
