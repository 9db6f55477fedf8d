/// Counts findings and keeps the first ones by section and subject, whichever excerpt they came from.
struct FindingList: Sendable {
    static let maxListed: Int = 1000

    enum Section: Comparable {
        case files, orders, keys, sagas, refunds, stock, reservations, money, balance, charges, checkouts, copies
    }

    /// The number of all findings, listed or not.
    private(set) var total: Int = 0
    private var entries: [(section: Section, finding: Discrepancy)] = []

    var listed: [Discrepancy] { entries.map(\.finding) }

    mutating func add(_ findings: [Discrepancy], to section: Section) {
        guard !findings.isEmpty else { return }
        total += findings.count
        entries += findings.map { (section, $0) }
        entries.sort { ($0.section, $0.finding.subject) < ($1.section, $1.finding.subject) }
        entries.removeLast(max(0, entries.count - Self.maxListed))
    }
}
