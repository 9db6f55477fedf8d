import ArgumentParser
import Testing

@testable import ApusShopLoad
@testable import shop

struct BenchPlanTests {
    @Test func `the open model rises through the ramp, and then keeps its rate`() throws {
        let plan = try BenchPlan.parse(["--ramp", "4"])
        #expect([0, 50, 200, 300].map { plan.arrival($0, at: 100) } == [0, 2, 4, 5])
    }

    @Test func `a sale fails if it sells a unit too many or too few`() throws {
        let ends = [false, true, true].enumerated().map {
            BenchTally.End(id: "\($0.offset)", pays: true, isConfirmed: $0.element)
        }
        for (units, left, faults) in [(2, 0, 0), (1, 0, 2), (3, 1, 1)] as [(Int64, Int64, Int)] {
            var report = BenchReport(try BenchPlan.parse(["flash-sale"]), BenchTally.State(), seconds: 1)
            report.checkSale(of: units, left: left, ends: ends)
            #expect(report.faults.count == faults && report.sale?.overtaken == 2)
        }
    }

    @Test func `the products, the stock and the cards are those of the shop`() throws {
        #expect(try BenchPlan.parse(["boutique"]).products == Catalogue.entries.prefix(9).map(\.id))
        #expect(try BenchPlan.parse(["--product", "Nest-Box, star-map"]).products == ["nest-box", "star-map"])
        #expect(BenchPlan.maxStock == CatalogProduct.maxStock)
        #expect(BenchBuyer.Card.approves.rawValue == TestCard.approves.rawValue)
        #expect(BenchBuyer.Card.declines.rawValue == TestCard.declines.rawValue)
    }

    @Test func `the inconsistencies of an audit are faults, and its notes are not`() {
        let notes = "Audit of data\n\n1 note:\n  order A: is open\n"
        let findings = BenchShop.findings(in: notes + "2 inconsistencies:\n  order B: unpaid\n  order C: lost\n")
        #expect(findings == ["order B: unpaid", "order C: lost"])
        #expect(BenchShop.findings(in: notes).isEmpty)
    }

    @Test(arguments: [
        ["--buyers", "0"], ["--rate", "nan"], ["--declined", "10"], ["--product", "a,,b"], ["--product", "a/b"],
        ["--url", "https://shop.example"],
        ["--dashboard", "127.0.0.1:1"],
    ])
    func `an invalid flag is named`(arguments: [String]) throws {
        let error = try #require(throws: (any Error).self) { try LoadCommand.parse(arguments) }
        #expect(LoadCommand.message(for: error).hasPrefix(arguments[0] + ":"))
    }
}
