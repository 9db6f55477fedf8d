import ApusApp
import ApusPrimitives
import ApusSecurity
import Foundation
import Testing

@testable import shop

struct AccountChangeTests {
    private static let email: String = "ada@example.org"

    private let clock: MovableClock = MovableClock()
    private let calls: Locked<[String]> = Locked([])
    private let tokens: Locked<[String]> = Locked([])
    private let service: UserService
    private let id: String

    init() async throws {
        service = UserService(
            database: try await Fixtures.database(UserStore.migrations),
            hasher: PasswordHasher { Fixtures.cheapCost }, clock: clock.clock)
        id = try await service.create(.init(name: "Ada", email: Self.email, password: "correct horse")).id
    }

    /// Runs a new worker, as after a restart.
    private func work(peersAreDown: Bool = false) async throws {
        let call: @Sendable (String) throws -> NoContent = { name in
            if peersAreDown { throw Problem.internalError() }
            calls.withLock { $0.append(name) }
            return NoContent()
        }
        let peer = PeerStub()
            .on(AuthRPC.endSessions) { try call("end all but \($0.keptSessionID ?? "none")") }
            .on(OrderRPC.forget) { _ in try call("erase") }
            .on(CartRPC.forget) { _ in NoContent() }
            .on(MailRPC.forget) { _ in NoContent() }
            .on(MailRPC.send) { mail in
                _ = try call("mail")
                let link = try #require(mail.text.firstMatch(of: #/https://shop\.example/store/reset\?token=(\S+)/#))
                let token: String = String(link.1)
                tokens.withLock { $0.append(token) }
                return NoContent()
            }
            .peer
        try await AccountWorker(
            store: service.store, clock: clock.clock, publicURL: PublicURL("https://shop.example"), auth: peer,
            mailer: peer, orders: peer, carts: peer, replicate: nil
        ).runDueJobs()
    }

    private func latestToken() async throws -> String {
        try await service.requestReset(email: Self.email)
        try await work()
        return try #require(tokens.withLock { $0.last })
    }

    private func status<Value>(_ body: () async throws -> Value) async -> Int {
        do { _ = try await body() } catch { return (error as? Problem)?.status ?? 500 }
        return 200
    }

    private func reset(_ token: String, to password: String = "another horse") async -> Int {
        await status { try await service.reset(.init(token: token, newPassword: password)) }
    }

    private func account() async throws -> Account { try #require(await service.store.accounts(ids: [id]).first) }

    @Test func `reset links are limited, hashed, expire and work once`() async throws {
        try await service.requestReset(email: "nobody@example.org")
        for _ in 0..<4 { _ = try await latestToken() }
        let old: String = try await latestToken()
        #expect(tokens.withLock { Set($0).count } == Account.maxResets)
        #expect(try await !String(describing: account()).contains(old))
        clock.advance(seconds: 3_600)
        let token: String = try await latestToken()
        for wrong in [old, "", id, ResetToken(for: id).text, token + "x"] { #expect(await reset(wrong) == 422) }
        #expect(await reset(token, to: "short") == 422)
        async let first: Int = reset(token)
        async let second: Int = reset(token)
        let statuses: [Int] = await [first, second]
        #expect(statuses.sorted() == [200, 422])
    }

    @Test func `retries of a mail do not use up the limit`() async throws {
        for _ in 0..<5 {
            try await service.requestReset(email: Self.email)
            await #expect(throws: Problem.self) { try await work(peersAreDown: true) }
            clock.advance(seconds: 2)
        }
        #expect(try await reset(latestToken()) == 200)
    }

    @Test func `wrong passwords are throttled, and a reset lifts the backoff`() async throws {
        let token: String = try await latestToken()
        var statuses: Set<Int> = []
        for _ in 0..<12 { statuses.insert(await status { try await service.delete(id, password: "wrong horse") }) }
        #expect(statuses == [403, 429])
        #expect(await reset(token) == 200)
        #expect(try await service.logIn(.init(email: Self.email, password: "another horse")).userID == id)
    }

    @Test func `a change ends links, and other sessions when auth is back`() async throws {
        let token: String = try await latestToken()
        _ = try await service.changePassword(
            of: id, .init(currentPassword: "correct horse", newPassword: "another horse"), keeping: "mine")
        #expect(await reset(token) == 422)
        await #expect(throws: Problem.self) { try await work(peersAreDown: true) }
        clock.advance(seconds: 1)
        try await work()
        #expect(calls.withLock { $0 } == ["mail", "end all but mine"])
    }

    @Test func `a deletion is completed after its worker was killed`() async throws {
        _ = try await service.delete(id, password: "correct horse")
        _ = try await AccountJob.claim(in: service.store.database, now: clock.milliseconds)
        for _ in 0..<3 {
            clock.advance(seconds: 30)
            try await work()
        }
        #expect(calls.withLock { $0 } == ["end all but none", "erase", "erase"])
        let left: Account = try await account()
        #expect([left.name, left.email, left.encodedHash] == ["", "deleted:\(id)", ""])
        #expect(try await service.store.user(id: id) == nil)
    }

    @Test func `a merge brings back no password, link, role or account`() async throws {
        var stale: Account = try await account()
        stale.setMerchant(true, now: 10)
        stale.addReset(token: "token", requestID: "request", now: 10)
        var current: Account = stale
        // The clock of this site is behind.
        current.setMerchant(false, now: 5)
        current.setPassword("new", keeping: nil, now: 5)
        var deleted: Account = stale
        deleted.delete(now: 1)
        for (var own, other) in [(stale, current), (current, stale)] {
            own.merge(other)
            #expect(own == current)
            own.merge(deleted)
            own.merge(other)
            #expect(own.state.isDeleted && own.encodedHash.isEmpty && own.state.passwordVersion > 5)
        }
    }
}
