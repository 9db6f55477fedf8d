import ApusApp
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove)) struct PoolerTests {
        /// With `moves`, the shop begins on SQLite, and its data ends there.
        @Test(.timeLimit(.minutes(5)), arguments: Search.isWhole ? [false, true] : [false])
        func `a shop takes orders through PgBouncer, and is audited, backed up and restored`(moves: Bool) async throws {
            let (server, backups) = (try await PostgresServer.shared, try TemporaryDirectory())
            let pooler = try await PgBouncer(before: server)
            defer { pooler.stop() }
            let url = pooler.url(for: try await server.newDatabase())
            let shop = try await LiveShop(environment: moves ? [:] : ["DATABASE_URL": url])
            try await shop.start()
            var promised: Set<String> = []
            try await shop.underLoad(of: 3, seed: Search.seed(0xB0C3)) { record, _ in
                if moves { try await LiveShop.expect(0, "verified", "move", "--from", shop.data, "--to", url) }
                try await record.waitForResponses(30)
                promised = Set(record.accepted.values.map(\.order))
                try await LiveShop.expect(
                    0, "verified", "backup", "--data", shop.data, "--database", url, "--to", backups.file("backup"))
                try await LiveShop.expect(0, "The shop is running", "audit", "--database", url)
            }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await LiveShop.run(["audit", "--database", url + "?pgbouncer=true&connection_limit=1"])
            #expect(audit.status == 0 && !audit.output.contains("is running"), "\(audit)")

            // A component on another host could not follow a move to files.
            try Data(#"/* shop_cart@elsewhere */ COMMIT \watch 0.05"#.utf8).write(
                to: backups.url.appending(path: "script"))
            let remote = try BackgroundProgram(["psql", "-Xq", "-f", backups.file("script"), url])
            try await remote.wait(for: "no transaction in progress")
            try await LiveShop.expect(1, "runs on another host", "move", "--from", url, "--to", backups.file("files"))
            try await remote.end(SIGKILL)
            #expect(!FileManager.default.fileExists(atPath: backups.file("files")))
            if moves { try await LiveShop.expect(0, "verified", "move", "--from", url, "--to", shop.data) }

            let restored = pooler.url(for: try await server.newDatabase())
            try await LiveShop.expect(
                0, "verified", "restore", "--from", backups.file("backup"), "--data", backups.file("data"),
                "--database",
                restored)
            var excerpt = try await AuditExcerpt(at: DataLocation(restored, from: "restored"))
            #expect(promised.subtracting(excerpt.orders.map(\.id)) == [])
            excerpt.leaveOutOpenOrders()
            #expect(excerpt.discrepancies() == [])
        }
    }
}
