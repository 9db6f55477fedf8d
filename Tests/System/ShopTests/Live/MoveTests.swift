import ApusApp
import ApusPrimitives
import ApusSQL
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct MoveTests {
        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `a shop moves to PostgreSQL and back, and is backed up on both, while orders come in`() async throws {
            let (server, backups) = (try await PostgresServer.shared, try TemporaryDirectory())
            let (url, shop) = (try await server.newDatabase(), try await LiveShop())
            try await shop.start()
            var promised: [String: Set<String>] = [:]
            try await shop.underLoad(of: 3, seed: Search.seed(0x307E)) { record, _ in
                for (name, from, to) in [("files", shop.data, url), ("server", url, shop.data)] {
                    try await record.waitForAnswers(60)
                    promised[name] = Set(record.accepted.values.map(\.order))
                    try await LiveShop.expect(0, "verified", "backup", "--data", shop.data, "--to", backups.file(name))
                    if from == url { try await LiveShop.expect(0, "The shop is running", "audit", "--database", url) }
                    try await LiveShop.expect(0, "verified", "move", "--from", from, "--to", to)
                }
                try await record.waitForAnswers(60)
            }
            try await Mails.check(in: shop.data)
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await LiveShop.expect(0, "is consistent", "audit", "--data", shop.data)
            // Each goes to the other engine. Taken at two moments, the books of the services would disagree.
            let restored = try await server.newDatabase()
            try await LiveShop.expect(
                0, "verified", "restore", "--from", backups.file("files"), "--data", backups.file("a"), "--database",
                restored)
            try await LiveShop.expect(
                0, "verified", "restore", "--from", backups.file("server"), "--data", backups.file("b"))
            for (name, place) in [("files", restored), ("server", backups.file("b"))] {
                var books = try await Books(at: DataLocation(place, from: name))
                #expect(promised[name]?.subtracting(books.orders.map(\.id)) == [])
                books.leaveOutOpenOrders()
                #expect(books.discrepancies() == [])
            }
        }

        @Test(.timeLimit(.minutes(5)), arguments: ["restore", "move"].prefix(Search.count(1, of: 2)))
        func `the data of the first release gets to PostgreSQL whole`(by command: String) async throws {
            let (server, folder) = (try await PostgresServer.shared, try TemporaryDirectory())
            let url = try await server.newDatabase()
            let shop = try await LiveShop(environment: ["SHOP_DATABASE": url])
            if command == "move" {
                try await LiveShop.unpackFirstRelease(to: shop.data)
                try await LiveShop.expect(0, "verified", "move", "--from", shop.data, "--to", url)
            } else {
                try await LiveShop.unpackFirstRelease(to: folder.file("old"))
                try await LiveShop.expect(
                    0, "verified", "backup", "--data", folder.file("old"), "--to", folder.file("backup"))
                try await LiveShop.expect(
                    0, "verified", "restore", "--from", folder.file("backup"), "--data", shop.data, "--database", url)
            }
            try await LiveShop.expect(1, "is still pending", "audit", "--database", url)
            try await shop.start()
            let ada = try await Customer("ada", client: .shared, url: shop.url)
            try await eventually { try await ada.orders().allSatisfy { $0.status != "pending" } }
            #expect(try await ada.orders().dropFirst().map(\.status) == ["confirmed", "cancelled", "confirmed"])
            #expect(
                try await Customer.call(.shared, .GET, Operator(of: shop, client: .shared).url).text.contains("4321"))
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await LiveShop.expect(0, "is consistent", "audit", "--database", url)
        }
    }
}
