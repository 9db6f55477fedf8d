import ApusApp
import ApusPrimitives
import ApusSecurity
import Testing

@testable import shop

struct OrderScanTests {
    @Test func `a failed pass resumes at its page, and the next one looks back from its start`() async throws {
        let now = Locked<Int64>(5_000)
        let cursors = Locked<[String]>([])
        let scan = OrderScan(reach: 1_000, clock: WallClock { now.withLock { $0 } }) { after in
            cursors.withLock { $0.append(after) }
            let count = cursors.withLock { $0.count }
            if count == 2 { throw AppError("unavailable") }
            return count == 1 ? Array(repeating: "last", count: OrderScan.pageRows) : []
        }
        await #expect(throws: AppError.self) { try await scan.pass() }
        now.withLock { $0 = 9_000 }
        for _ in 0..<3 { try await scan.pass() }
        let start = Identifiers.first(at: 4_000)
        #expect(cursors.withLock { $0 } == [start, "last", "last", start, Identifiers.first(at: 8_000)])
    }
}
