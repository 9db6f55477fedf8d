import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    /// Tests that commands report each error with one line that names it, and with the right exit status.
    @Suite(.tags(.system)) struct CommandTests {
        @Test(.timeLimit(.minutes(2)))
        func `a data directory has one shop, and the audit names what is wrong with it`() async throws {
            let shop = try await LiveShop()
            try await shop.start()
            let second = try await LiveShop.run(["run", "--port", "0", "--data", shop.data])
            #expect(second.status == 1)
            #expect(second.output.hasPrefix("shop: another shop is using the data directory \(shop.data)"))
            #expect(second.output.contains("--data"))
            let early = try await shop.audit()
            #expect(early.status == 0 && early.output.contains("The shop is running"), "\(early.output)")

            let taken = try await LiveShop.run(["run", "--port", String(shop.port), "--data", shop.data + "-2"])
            #expect(taken.status == 1)
            #expect(taken.output.hasPrefix("shop: port \(shop.port) on 127.0.0.1 is in use"))
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "\(audit.output)")

            try await spoilLedger(shop.data)
            let wrong = try await shop.audit()
            #expect(wrong.status == 1)
            #expect(
                wrong.output.contains("charge GHOST: moved 92233720368547758.07 EUR for an order that does not exist"))

            try Data("this is no database".utf8).write(to: URL(filePath: shop.data + "/order.db"))
            let damaged = try await shop.audit()
            #expect(damaged.status == 2)
            #expect(damaged.output.contains("cannot open the database \(shop.data)/order.db"), "\(damaged.output)")
            let rejected = try await LiveShop.run(["run", "--port", "0", "--data", shop.data])
            #expect(rejected.status == 1)
            #expect(rejected.output.contains("cannot open the database \(shop.data)/order.db"), "\(rejected.output)")
        }

        /// Writes two ledger rows whose sum overflows 64 bits, as somebody with a database shell could.
        private func spoilLedger(_ data: String) async throws {
            let database = try SQLiteDatabase(path: data + "/payment.db")
            try await database.transaction { connection in
                for id in ["GHOST", "GHOST-2"] {
                    try connection.execute(
                        """
                        INSERT INTO ledger (id, order_id, kind, amount, currency, created_at)
                        VALUES (\(id), \(id), 'charge', \(Int64.max), 'EUR', 0)
                        """)
                }
            }
            database.close()
        }

        @Test(
            arguments: [
                (
                    ["run", "--port", "0", "--data", "FILE"], 1,
                    "shop: cannot create the data directory FILE/: it is a file"
                ),
                (["run", "--port", "0", "--data", "FILE/x"], 1, "/x/: Not a directory"),
                (["run", "--port", "0", "--data", "/proc/none"], 1, "cannot create the data directory /proc/none/"),
                (["run", "--bogus"], 64, "Unknown option '--bogus'"),
                (["frobnicate"], 64, "there is no component 'frobnicate'"),
                (["run", "--port", "http"], 64, "--port: \"http\" is not a whole number"),
                (
                    ["run", "--host", "no.such.host.invalid", "--port", "0"], 1,
                    "cannot listen on no.such.host.invalid:0"
                ),
                (["audit", "--data", "FILE"], 2, "there is no directory FILE"),
                (["audit", "--data", "/nowhere"], 2, "there is no directory /nowhere"),
                (["audit", "--data", "/proc"], 2, "is not the data directory of a complete shop: it has no user.db"),
                (["merchants", "list", "--data", "/nowhere"], 1, "there is no directory /nowhere/: check --data"),
                (["orders", "export", "--data", "/nowhere"], 1, "there is no directory /nowhere/: check --data"),
                (["audit", "--bogus"], 64, "Unknown option '--bogus'"),
            ] as [([String], Int32, String)])
        func mistakesAreNamed(_ arguments: [String], _ status: Int32, _ message: String) async throws {
            let directory = try TemporaryDirectory()
            let file = directory.file("file")
            try Data().write(to: URL(filePath: file))
            let result = try await LiveShop.run(arguments.map { $0.replacing("FILE", with: file) })
            #expect(result.status == status)
            #expect(result.output.contains(message.replacing("FILE", with: file)), "\(result.output)")
        }
    }
}
