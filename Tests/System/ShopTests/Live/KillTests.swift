import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    /// `kill -9` at any moment, while many customers order, must neither lose nor duplicate anything.
    struct KillTests {
        @Test(.timeLimit(.minutes(Search.count(5, of: 30))), arguments: LiveShop.provedVariants)
        func `the audit passes after many kills`(variant: [String: String]) async throws {
            try await run(LiveShop(environment: variant), kills: Search.count(2, of: 36))
        }

        /// By default each variant runs once: the first on SQLite above, and the others here.
        @Test(
            .tags(.prove), .timeLimit(.minutes(Search.count(10, of: 60))),
            arguments: LiveShop.variants.dropFirst(Search.count(1, of: 0)))
        func `the audit passes on PostgreSQL, which is killed too`(variant: [String: String]) async throws {
            let server = try await PostgresServer()
            try await run(
                LiveShop(environment: variant.merging(["DATABASE_URL": server.url()]) { $1 }),
                kills: Search.count(2, of: 72), server: server)
        }

        private func run(_ shop: LiveShop, kills: Int, server: PostgresServer? = nil) async throws {
            try await shop.start()
            let outcomes = try await shop.underLoad(of: 8, seed: Search.seed(0x5417)) { record, random in
                for kill in 0..<kills {
                    try await record.waitForResponses(Int.random(in: 0...90, using: &random))
                    if let server, kill % 2 == 1 {
                        try await server.kill()
                        try await server.start()
                    } else {
                        try await restart(shop, using: &random)
                    }
                }
                #expect(record.retries > kills)
                try await eventually { !record.loggedOut.isEmpty && record.accepted.count > max(36, 6 * kills) }
            }
            // Each kind of card must have reached its outcome often enough for the test to be meaningful.
            #expect(outcomes["approves confirmed", default: 0] > kills)
            #expect(outcomes["declines cancelled", default: 0] > kills / 4)
            try await Mails.check(in: shop.data, database: server?.url())
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "\(audit.output)")
        }

        private func restart(_ shop: LiveShop, using random: inout SeededRandom) async throws {
            try await shop.kill()
            // One start in five is killed again during startup, when its memory reaches a random size.
            if Int.random(in: 0..<5, using: &random) == 0 {
                let size = Int.random(in: 0...60, using: &random) << 20
                try shop.launch()
                try await eventually { shop.residentBytes >= size || shop.output.contains("open at") }
                try await shop.kill()
            }
            try await shop.start()
        }
    }
}
