import ApusApp
import ApusChannels
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import ApusTesting
import Foundation
import TestSupport
import Testing

@testable import ApusMail
@testable import shop

struct DirectMailTests {
    private static let ada = UserAPI.UserResponse(
        Account(id: "ada", name: "Ada", email: "ada@example.com", encodedHash: "", createdAt: 0))

    private let store = EmbeddedStore()
    private let seconds = Locked<Int64>(0)
    private let failure = Locked<SMTPError?>(nil)
    private let accepted = Locked([String]())
    private let response = Locked<Signal<Void>?>(nil)
    private let log = Locked([String]())

    private var transport: DirectMail.Transport {
        DirectMail.Transport { [failure, accepted, response] message, _ in
            if let error = failure.withLock({ $0 }) { return error }
            accepted.withLock { $0.append(String(decoding: message, as: UTF8.self)) }
            do { try await response.withLock { $0 }?.value } catch { return SMTPError("cancelled") }
            return nil
        }
    }

    private func replica() throws -> MailService {
        let direct = DirectMail(
            transport: transport, store: store, clock: WallClock { [seconds] in seconds.withLock { $0 } * 1_000 },
            time: .continuous, logger: Logger(label: "") { [log] _ in LogRecorder(log) })
        return MailService(
            spools: nil, direct: direct, sender: try MailSettings(smtp: nil, from: nil).sender,
            users: PeerStub().on(UserRPC.findAll) { _ in [Self.ada] }.peer)
    }

    private func event(_ order: String) -> OrderEvent {
        OrderEvent(kind: .placed, orderID: order, userID: "ada", time: 0, total: 300, currency: "EUR")
    }

    private func send(_ order: String, with service: MailService) async throws {
        let message = Message(String(decoding: try JSONEncoder().encode(event(order)), as: UTF8.self))
        if let error = try await service.send([message])[0] { throw error }
    }

    @Test func `a repeated event sends no second mail, also on another replica`() async throws {
        let first = try replica()
        for order in ["A1", "B2", "A1"] { try await send(order, with: first) }
        try await send("B2", with: replica())
        #expect(accepted.withLock { $0.count } == 2)
        let leases = try await store.list(prefix: Bytes("shop/mail/")).kvs.map(\.lease)
        #expect(leases.count == 2 && Set(leases).count == 1 && leases[0] != LeaseID.none)
    }

    @Test func `an outage costs no attempt however long it lasts, and shows as a delay`() async throws {
        let service = try replica()
        var outage = SMTPError("421 shutting down")
        outage.affectsAllMail = true
        failure.withLock { [outage] in $0 = outage }
        seconds.withLock { $0 = 1_000_000 }
        await #expect(throws: HandlerOutage.self) { try await send("A1", with: service) }
        #expect(service.direct?.delaySeconds == 1_000_000)

        failure.withLock { $0 = nil }
        seconds.withLock { $0 += 120 }
        try await send("A1", with: service)
        #expect(accepted.withLock { $0.count } == 1)
        #expect(service.direct?.delaySeconds == 0)
    }

    @Test func `a deferral costs attempts only after five days`() async throws {
        let service = try replica()
        failure.withLock { $0 = SMTPError("450 greylisted") }
        seconds.withLock { $0 = 5 * 86_400 }
        await #expect(throws: HandlerOutage.self) { try await send("A1", with: service) }
        seconds.withLock { $0 += 1 }
        await #expect(throws: AppError.self) { try await send("A1", with: service) }
    }

    @Test func `a rejection is logged once, without the address`() async throws {
        failure.withLock { $0 = SMTPError("550 5.1.1 ada@example.com is unknown", isPermanent: true) }
        for _ in 0..<2 { try await send("A1", with: replica()) }
        let lines = log.withLock { $0 }
        #expect(lines.map { $0.contains("550 5.1.1 the recipient is unknown") } == [true])
    }

    @Test func `the request for an account mail fails until the server accepts it`() async throws {
        let service = try replica()
        let request = MailRPC.Request(
            id: "A.reset", userID: "ada", name: "Ada", email: "ada@example.com", subject: "Reset", text: "")
        failure.withLock { $0 = SMTPError("450 greylisted") }
        await #expect(throws: HandlerOutage.self) { try await service.send(request) }
        failure.withLock { $0 = nil }
        try await service.send(request)
        #expect(accepted.withLock { $0.count } == 1)
    }

    @Test func `a server that responds after the caller's deadline gets each mail once`() async throws {
        let (service, late) = (try replica(), Signal<Void>())
        response.withLock { $0 = late }
        for _ in 0..<2 {
            await #expect(throws: (any Error).self) {
                try await Deadline.within(.milliseconds(200)) { try await send("A1", with: service) }
            }
        }
        let request = MailRPC.Request(
            id: "A.reset", userID: "ada", name: "Ada", email: "ada@example.com", subject: "Reset", text: "")
        try await Deadline.within(.seconds(4)) { try await service.send(request) }
        late.send()
        try await eventually { try await store.list(prefix: Bytes("shop/mail/")).kvs.count == 2 }
        try await send("A1", with: replica())
        #expect(accepted.withLock { $0.count } == 2)
    }

    @Test func `a stateless start needs a server and an empty queue`() throws {
        let data = try TemporaryDirectory()
        #expect(throws: AppError.self) { try MailSettings(smtp: nil, from: nil).checkStateless(data: data.url) }
        let settings = try MailSettings(smtp: "smtp://mail.example", from: nil)
        try FileManager.default.createDirectory(
            atPath: data.file("mail/outgoing/.drafts"), withIntermediateDirectories: true)
        try settings.checkStateless(data: data.url)
        try Data().write(to: URL(filePath: data.file("mail/outgoing/A1.placed.eml")))
        #expect(throws: AppError.self) { try settings.checkStateless(data: data.url) }
    }

    @Test func `a test of the shop gets its mails through a fake`() async throws {
        let fakes = [
            DirectMail.transport.faked(transport), UserRPC.findAll.returning([Self.ada]),
            OrderRPC.contents.returning([OrderContents(key: event("A1").orderKey)]),
        ]
        try await Shop.test(faking: fakes) { app in
            try app.publish(OrderEvent.event, event("A1"))
            try await app.settled()
        }
        let mails = accepted.withLock { $0 }
        #expect(mails.map { $0.contains("Subject: Your order A1 was placed") } == [true])
    }
}
