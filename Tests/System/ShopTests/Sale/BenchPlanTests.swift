import ArgumentParser
import Testing

@testable import shop

struct BenchPlanTests {
    @Test func `the open model rises through the ramp, and then keeps its rate`() throws {
        let plan = try BenchPlan.parse(["--ramp", "4"])
        #expect([0, 50, 200, 300].map { plan.arrival($0, at: 100) } == [0, 2, 4, 5])
    }

    @Test func `a sale is at fault for a piece too many or too few`() throws {
        let ends = [false, true, true].enumerated().map {
            BenchTally.End(id: "\($0.offset)", pays: true, isConfirmed: $0.element)
        }
        for (pieces, left, faults) in [(2, 0, 0), (1, 0, 2), (3, 1, 1)] as [(Int64, Int64, Int)] {
            var report = BenchReport(try BenchPlan.parse(["flash-sale"]), BenchTally.State(), seconds: 1)
            report.judgeSale(of: pieces, left: left, ends: ends)
            #expect(report.faults.count == faults && report.sale?.overtaken == 2)
        }
    }

    @Test(arguments: [
        ["--buyers", "0"], ["--rate", "nan"], ["--declined", "10"], ["--product", "a,,b"],
        ["--url", "https://shop.example"],
        ["--dashboard", "127.0.0.1:1"],
    ])
    func `an invalid flag is named`(arguments: [String]) throws {
        let error = try #require(throws: (any Error).self) { try LoadCommand.parse(arguments) }
        #expect(LoadCommand.message(for: error).hasPrefix(arguments[0] + ":"))
    }
}
