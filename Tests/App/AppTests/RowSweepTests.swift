import ApusPrimitives
import ApusRuntime
import Testing

@testable import ApusApp

struct RowSweepTests {
    @Test func `a failed pass resumes at its page, and the next one looks back from its start`() async throws {
        let now = Locked<Int64>(5_000)
        let cursors = Locked<[String]>([])
        let sweep = RowSweep(
            reach: 1_000, clock: WallClock { now.withLock { $0 } }, firstID: { "\($0)" },
            page: { after in
                cursors.withLock { $0.append(after) }
                let count = cursors.withLock { $0.count }
                if count == 2 { throw AppError("unavailable") }
                return count == 1 ? (1...RowSweep.pageRows).map { "\(4_000 + $0)" } : []
            })
        await #expect(throws: AppError.self) { try await sweep.pass() }
        now.withLock { $0 = 9_000 }
        for _ in 0..<3 { try await sweep.pass() }
        #expect(cursors.withLock { $0 } == ["4000", "4256", "4256", "4000", "8000"])
    }
}
