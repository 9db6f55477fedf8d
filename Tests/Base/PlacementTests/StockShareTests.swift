import ApusPlacement
import ApusPrimitives
import Foundation
import TestSupport
import Testing

/// Sites sell from their shares over a network that loses, duplicates and reorders, and restart from their stored
/// state.
struct StockShareTests {
    @available(*, deprecated)
    private struct World {
        enum Message {
            case request(from: Int, to: Int, wanted: UInt64, received: UInt64)
            case transfer(StockShare<Int>.Transfer)
        }

        var shares: [StockShare<Int>]
        var underway: [Message] = []
        var random: SeededRandom

        var sold: UInt64 { shares.reduce(0) { $0 + $1.sold } }
        var held: UInt64 { shares.reduce(0) { $0 + $1.available + $1.reserved + $1.sold } }

        mutating func buy(_ pieces: UInt64, at site: Int, asking other: Int) {
            guard !shares[site].reserve(pieces) else { return }
            underway.append(
                .request(from: site, to: other, wanted: pieces, received: shares[site].received(from: other)))
        }

        mutating func deliver(_ message: Message, to anybody: Int? = nil) {
            switch message {
            case .request(let taker, let giver, let wanted, let received):
                underway.append(.transfer(shares[giver].give(to: taker, wanted: wanted, received: received)))
            case .transfer(let transfer): shares[anybody ?? transfer.taker].receive(transfer)
            }
        }

        mutating func disturb() throws {
            let (site, other) = (
                Int.random(in: shares.indices, using: &random), Int.random(in: shares.indices, using: &random)
            )
            let (pieces, index) = (
                UInt64.random(in: 1...3, using: &random), underway.indices.randomElement(using: &random)
            )
            switch (Int.random(in: 0..<20, using: &random), index) {
            case (0..<6, _): buy(pieces, at: site, asking: other)
            case (6..<10, _): _ = shares[site].settle(pieces, isSold: .random(using: &random))
            case (10..<15, let index?): deliver(underway.remove(at: index))
            case (15, let index?): deliver(underway[index])
            case (16, let index?): deliver(underway[index], to: other)
            case (17..<19, let index?): underway.remove(at: index)
            case (19, _):
                shares[site] = try JSONDecoder().decode(StockShare<Int>.self, from: JSONEncoder().encode(shares[site]))
            default: break
            }
        }
    }

    @available(*, deprecated)
    @Test func `no unit is sold twice under faults, and every unit once the network has recovered`() throws {
        for seed in Search.seeds(100, of: 1...20_000) {
            var random = SeededRandom(seed: seed)
            let parts = (0..<Int.random(in: 2...5, using: &random)).map { _ in UInt64.random(in: 0...40, using: &random)
            }
            let stock = parts.reduce(0, +)
            var world = World(
                shares: parts.enumerated().map { StockShare(of: $0.offset, pieces: $0.element) }, random: random)
            for _ in 0..<300 {
                try world.disturb()
                try #require(world.held <= stock, "seed \(seed)")
            }
            for site in parts.indices { _ = world.shares[site].settle(world.shares[site].reserved, isSold: false) }
            for round in 0..<2_000 where world.sold < stock {
                let site = round % parts.count
                world.buy(1, at: site, asking: round / parts.count % parts.count)
                _ = world.shares[site].settle(1, isSold: true)
                while let message = world.underway.popLast() { world.deliver(message) }
            }
            #expect(world.sold == stock && world.held == stock, "seed \(seed)")
        }
    }

    @available(*, deprecated)
    @Test func `a repeated request moves nothing more until the first units have arrived`() {
        var (rich, poor) = (StockShare(of: "a", pieces: 100), StockShare(of: "b", pieces: 0))
        let first = rich.give(to: "b", wanted: 1, received: 0)
        #expect(rich.give(to: "b", wanted: 1, received: 0) == first && rich.available == 50)
        poor.receive(first)
        poor.receive(rich.give(to: "b", wanted: 40, received: poor.received(from: "a")))
        #expect(rich.available == 10 && poor.available == 90)
    }
}
