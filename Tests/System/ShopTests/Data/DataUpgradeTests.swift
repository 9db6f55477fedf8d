import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

/// Tests the rows that the first start writes for the orders of 0.3.0. `ReleasedShopTests` runs them to their end.
@Suite(.tags(.linux)) struct DataUpgradeTests {
    @Test func `sagas get keys, refunds and drafts become jobs, and a second start changes nothing`() async throws {
        let sample = try SampleDirectory()
        try await sample.unpack("format-4/shop-data")
        let orders = try SQLiteDatabase(path: sample.file("shop-data/order.db"))
        defer { withExtendedLifetime(sample) { orders.close() } }
        func texts(_ query: SQLQuery) async throws -> [String] { try await orders.query(query, as: String.self) }
        let open: [String] = try await texts("SELECT id FROM orders WHERE status = 'pending' ORDER BY id")
        let plainSteps = "0;create,66,1,0,0,1,;reserve,66,1,0,1,2,;charge,66,1,0,2,3,;confirm,1,1,0,3,,"
        let decidedSteps = "0;create,66,1,0,0,1,;reserve,74,1,0,1,2,;charge,66,1,0,2,3,;confirm,17,1,0,3,,3"
        try await orders.execute("UPDATE orders SET reason = 'No.' WHERE id IN (\(open[0]), \(open[2]))")
        try await orders.execute("UPDATE apus_sagas SET steps = \(plainSteps) WHERE id = \(open[1])")
        try await orders.execute("UPDATE apus_sagas SET steps = \(decidedSteps) WHERE id = \(open[2])")
        try await orders.execute("INSERT INTO order_drafts VALUES ('ADA', 'DRAFT', \([UInt8]("{}".utf8)))")
        try await orders.execute("INSERT INTO apus_saga_signals VALUES (\(open[0]), 'apus.intervention/1', '{}')")

        for _ in 1...2 {
            try await ShopStart(data: URL(filePath: sample.file("shop-data"))).migrate()
            let keyed: [String] = try await texts("SELECT '/' || user_id || '/order/' || id FROM orders ORDER BY 1")
            #expect(try await texts("SELECT id FROM apus_sagas ORDER BY 1") == keyed)
            #expect(try await texts("SELECT id FROM apus_saga_ids ORDER BY 1") == keyed)
            #expect(try await texts("SELECT saga_id FROM apus_saga_signals") == keyed.filter { $0.hasSuffix(open[0]) })
            let jobs: [String] = try await texts("SELECT name FROM apus_workflows ORDER BY 1")
            #expect(jobs == [Refund.job.name, Refund.job.name, OrderDraft.job.name])
            #expect(try await texts("SELECT id FROM apus_sagas WHERE error || steps LIKE '%ending in%'") == [])

            var sagas: [String] = []
            for id in open.prefix(3) {
                sagas += try await texts("SELECT phase || ' ' || steps FROM apus_sagas WHERE id LIKE \("%/" + id)")
            }
            let uncertain = "0;create,195,0,0,,,;reserve,203,0,0,,,;charge,195,0,0,,,;confirm,16,0,0,,,"
            #expect(sagas == ["compensating \(uncertain)", "running \(uncertain)", "running \(decidedSteps)"])
        }
    }
}
