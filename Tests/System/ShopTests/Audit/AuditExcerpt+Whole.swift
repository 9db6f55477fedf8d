import ApusApp

@testable import shop

/// Treats all rows of a small shop as one excerpt, so that a test can inspect or change them.
extension AuditExcerpt {
    init(at location: DataLocation) async throws {
        self = try await AuditSnapshot.open(at: location) { snapshot in
            let stock = try await snapshot.stock()
            var all = try await snapshot.records(in: AuditRange())
            all.products = stock.products
            all.retired = stock.retired
            all.damages += stock.damages
            if !snapshot.map.partitions.isEmpty { all.damages += try await snapshot.carts(in: AuditRange()).damages }
            for (partition, units) in stock.soldBalances { all.soldBalances[partition, default: [:]].add(units) }
            return all
        }
    }

    var report: AuditReport {
        var report = AuditReport()
        report.add(self)
        report.addKeys(self)
        return report
    }

    func discrepancies() -> [Discrepancy] { report.findings.listed }
}
