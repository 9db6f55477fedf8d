import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ApusTesting
import Crypto
import Foundation
import TestSupport
import Testing

@testable import shop

@Suite struct PaymentServiceTests {
    let clock = MovableClock()
    let time = ManualTime()

    func service(tunables: SettingValues = .defaults, time: TimeSource? = nil) async throws -> PaymentService {
        PaymentService(
            database: try await Fixtures.database(PaymentStore.migrations), vault: Fixtures.vault,
            tunables: tunables, clock: clock.clock, time: time ?? .continuous)
    }

    static func request(
        _ service: PaymentService, _ card: TestCard, order: String = "o1", amount: Int64 = 1000
    ) async throws -> PaymentRPC.Payment {
        PaymentRPC.Payment(
            orderID: order, userID: "u", amount: Money(amount), currency: Money.currency,
            cardToken: try await service.tokenize(card.rawValue))
    }

    static func slug(_ body: () async throws -> Void) async throws -> String? {
        try await #require(throws: Problem.self) { try await body() }.slug
    }

    @Test func `charges once, refunds once`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .approves)
        for _ in 0..<3 { try await service.charge(request) }
        #expect(try await service.store.charge(orderID: "o1")?.lastFour == "4242")
        #expect(try await service.store.balance() == Money(1000))
        for _ in 0..<3 { #expect(try await service.refund(orderID: "o1").state == .refunded) }
        #expect(try await service.store.balance() == .zero)
        let late = try await Self.slug { try await service.charge(request) }
        #expect(late == "charge-called-off")
    }

    @Test func `a declined card moves no money`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .declines)
        for _ in 0..<2 {
            let problem = try await #require(throws: Problem.self) {
                try await service.charge(request)
            }
            #expect(problem.status == 402)
            #expect(problem.slug == "card-declined")
            #expect(!problem.description.contains("0002"))
        }
        #expect(try await service.refund(orderID: "o1").state == .declined)
        #expect(try await service.store.balance() == .zero)
    }

    @Test func `a card that no bank knows is declined`() async throws {
        let service = try await service()
        let token = try await service.tokenize("4111 1111-1111 1111")
        let request = PaymentRPC.Payment(
            orderID: "o1", userID: "u", amount: Money(1), currency: "EUR", cardToken: token)
        #expect(try await Self.slug { try await service.charge(request) } == "card-declined")
    }

    @Test func `a retry after the bank's response was lost does not charge twice`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .failsAfterCharging)
        #expect(try await Self.slug { try await service.charge(request) } == "bank-silent")
        #expect(try await service.store.balance() == Money(1000))
        #expect(try await service.store.charge(orderID: "o1")?.state == .pending)
        try await service.charge(request)
        #expect(try await service.store.balance() == Money(1000))
    }

    @Test func `a charge that the bank never confirmed is refunded`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .alwaysFailsAfterCharging)
        for _ in 0..<5 {
            #expect(try await Self.slug { try await service.charge(request) } == "bank-silent")
        }
        #expect(try await service.store.balance() == Money(1000))
        #expect(try await service.refund(orderID: "o1").state == .refunded)
        #expect(try await service.store.balance() == .zero)
    }

    @Test func `a refund before its charge rejects the charge`() async throws {
        let service = try await service()
        #expect(try await service.refund(orderID: "o1").state == .cancelled)
        let request = try await Self.request(service, .approves)
        let late = try await Self.slug { try await service.charge(request) }
        #expect(late == "charge-called-off")
        #expect(try await service.store.balance() == .zero)
    }

    @Test func `a refund overtakes a slow charge`() async throws {
        let service = try await service(time: time.source)
        let request = try await Self.request(service, .isSlow)
        async let charge = Self.slug { try await service.charge(request) }
        try await time.waitForSleepers()
        #expect(try await service.refund(orderID: "o1").state == .cancelled)
        time.advance(by: .seconds(3))
        #expect(try await charge == "charge-called-off")
        #expect(try await service.store.balance() == .zero)
    }

    @Test func `a slow charge that is cancelled takes no money, and can be retried`() async throws {
        let service = try await service(time: time.source)
        let request = try await Self.request(service, .isSlow)
        let task = Task { try await service.charge(request) }
        try await time.waitForSleepers()
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        #expect(try await service.store.balance() == .zero)
        async let again: Void = service.charge(request)
        try await time.waitForSleepers()
        time.advance(by: .seconds(3))
        try await again
        #expect(try await service.store.balance() == Money(1000))
    }

    @Test func `two coordinators that wait for the bank charge once`() async throws {
        let service = try await service(time: time.source)
        let request = try await Self.request(service, .isSlow)
        async let paused: Void = service.charge(request)
        async let successor: Void = service.charge(request)
        try await time.waitForSleepers(2)
        time.advance(by: .seconds(3))
        _ = try await (paused, successor)
        #expect(try await service.store.balance() == Money(1000))
    }

    @Test func `concurrent bank calls are bounded`() async throws {
        let tunables = SettingValues { $0 == PaymentTunable.bankMaxInFlight.key ? .int(1) : nil }
        let service = try await service(tunables: tunables, time: time.source)
        let slow = try await Self.request(service, .isSlow)
        let other = try await Self.request(service, .approves, order: "o2")
        async let first: Void = service.charge(slow)
        try await time.waitForSleepers()
        let problem = try await #require(throws: Problem.self) { try await service.charge(other) }
        #expect(problem.status == 503)
        #expect(problem.retryAfter == .seconds(1))
        time.advance(by: .seconds(3))
        try await first
        try await service.charge(other)
    }

    @Test func `the amount is part of the order's charge`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .approves)
        try await service.charge(request)
        let other = try await Self.request(service, .approves, amount: 999)
        #expect(try await Self.slug { try await service.charge(other) } == "charge-differs")
    }

    @Test(arguments: ["", "4242", "4242424242424241", "abcd", "4242-4242-4242-424x", "４２４２４２４２４２４２４２４１"])
    func `an invalid card number is rejected with the field's name`(number: String) async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) {
            try await service.tokenize(number)
        }
        #expect(problem.status == 422)
        #expect(problem.extensions["field"] == "card_number")
        #expect(number.isEmpty || !problem.description.contains(number))
    }

    @Test func `a charge whose response was lost is approved after its card has expired`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .failsAfterCharging)
        #expect(try await Self.slug { try await service.charge(request) } == "bank-silent")
        clock.advance(seconds: 3600)
        try await service.charge(request)
        #expect(try await service.store.balance() == request.amount)
    }

    @Test func `a card is not kept longer when the clock is set back`() async throws {
        let service = try await service()
        _ = try await Self.request(service, .approves)
        clock.advance(seconds: -7_200)
        #expect(try await service.deleteExpiredCards() == 0)
        clock.advance(seconds: 3600)
        #expect(try await service.deleteExpiredCards() == 1)
    }

    @Test func `a card token expires`() async throws {
        let service = try await service()
        let request = try await Self.request(service, .approves)
        clock.advance(seconds: 3600)
        #expect(try await Self.slug { try await service.charge(request) } == "unknown-card-token")
        #expect(try await service.deleteExpiredCards() == 1)
        #expect(try await service.deleteExpiredCards() == 0)
    }

    @Test func `a job deletes an unused card after it has expired`() async throws {
        try await Shop.test { app in
            try await app.set(PaymentTunable.cardTokenSeconds, to: 10)
            let card = PaymentRPC.Card(userID: "u", number: TestCard.approves.rawValue)
            _ = try await app.peer(Payments.self).call(PaymentRPC.tokenize, card)
            let database = try app.database(of: Payments.self)
            #expect(try await database.query("SELECT 1 FROM cards").count == 1)
            try await app.advance(by: .seconds(610))
            #expect(try await database.query("SELECT 1 FROM cards").isEmpty)
        }
    }

    @Test(
        arguments: [(0, "EUR", "amount"), (-1, "EUR", "amount"), (.max, "EUR", "amount"), (5, "USD", "currency")]
            as [(Int64, String, String)])
    func `a wrong field is named`(amount: Int64, currency: String, field: String) async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) {
            try await service.charge(
                .init(orderID: "o1", userID: "u", amount: Money(amount), currency: currency, cardToken: "x"))
        }
        #expect(problem.extensions["field"] == .string(field))
    }

    /// Runs charges, refunds, retries and lost responses in random order. An order's balance is never negative, and
    /// the total is zero once everything is refunded.
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `random histories keep the ledger consistent`(seed: UInt64) async throws {
        let service = try await service()
        var random = SeededRandom(seed: seed)
        var requests: [PaymentRPC.Payment] = []
        let cards: [TestCard] = [.approves, .declines, .failsAfterCharging, .alwaysFailsAfterCharging]
        for order in 0..<10 {
            requests.append(try await Self.request(service, cards.randomElement(using: &random)!, order: "o\(order)"))
        }
        for _ in 0..<300 {
            let request = requests.randomElement(using: &random)!
            if Int.random(in: 0..<3, using: &random) > 0 {
                try? await service.charge(request)
            } else if Int.random(in: 0..<4, using: &random) == 0 {
                _ = try? await service.refund(orderID: request.orderID)
            }
            let balance = try await service.store.balance(of: request.orderID)
            let state = try await service.store.charge(orderID: request.orderID)?.state
            switch state {
            case .approved: #expect(balance == Money(1000))
            case .declined, .refunded, .cancelled, nil: #expect(balance == .zero)
            case .pending: #expect(balance == Money(1000))
            }
        }
        for request in requests { try await service.refund(orderID: request.orderID) }
        #expect(try await service.store.balance() == .zero)
    }
}

@Suite struct CardVaultTests {
    @Test func `a card number never shows`() throws {
        let number = try #require(CardNumber("4242 4242 4242 4242"))
        #expect("\(number)" == "card ending in 4242")
        var dumped = ""
        dump(number, to: &dumped)
        #expect(!dumped.contains("424242"))
        #expect(!String(reflecting: number).contains("424242"))
    }

    @Test func `a sealed number opens only with its own token`() throws {
        let vault = Fixtures.vault
        let number = try #require(CardNumber("4242424242424242"))
        let sealed = try vault.seal(number, for: "a")
        #expect(try vault.open(sealed, for: "a") == number)
        #expect(throws: (any Error).self) { try vault.open(sealed, for: "b") }
        #expect(throws: (any Error).self) { try CardVault(key: SymmetricKey(size: .bits256)).open(sealed, for: "a") }
        #expect(try vault.seal(number, for: "a") != sealed)
        #expect(vault.fingerprint(number) == vault.fingerprint(number))
    }
}
