/// The stock of one product as one partition stores it. The home partition lends shares to the others, and recalls scarce stock.
///
/// In an exchange, a borrower calls `report`, the home calls `accept`, perhaps `lend`, and `grant`, and the borrower calls `receive`.
/// Store the pool before a message leaves. Messages may then be lost, late or duplicated. All counts must stay below 2^56.
///
/// If a partition is restored to an older pool, the next exchanges repair its loans. Units that were taken twice before then become
/// the home's `deficit`.
public struct StockPool: Sendable, Equatable {
    /// A borrower's message to the home.
    public struct Report: Codable, Sendable, Equatable {
        /// Increases whenever another field changes.
        public var version: Int64 = 0
        /// The total of all units that the borrower has returned.
        public var returned: Int64 = 0
        /// The borrower's `reserved`.
        public var reserved: Int64 = 0
        /// The borrower's `sold`.
        public var sold: Int64 = 0
        /// Whether the borrower is being removed, and must get nothing more.
        public var isLeaving: Bool = false
        /// The total of all units that the borrower has received. It is nil in `reports`, and does not affect `version`.
        public var received: Int64?

        public init() {}
    }

    /// The home's response.
    public struct Grant: Codable, Sendable, Equatable {
        /// The total of all units that the home has lent to this borrower.
        public let lent: Int64
        /// The borrower's new `maxShare`.
        public let maxShare: Int64
        /// The borrower's latest report that the home has, or nil if it has none.
        public package(set) var report: Report?
    }

    /// The number of the home partition.
    public static let home: Int = 1
    /// The smallest share that is lent ahead of orders. Stock is scarce below twice this number for each partition.
    package static let minShare: Int64 = 8

    /// The number of the partition that stores this pool.
    public let partition: Int
    /// The units that this partition can sell, also called its shelf.
    public var available: Int64
    /// The net number of units that this partition has reserved. A reservation that moves changes neither this nor `sold`, so
    /// both can be negative, and their sums over all partitions are right at every moment of a move.
    public var reserved: Int64 = 0
    /// The net number of units that this partition has sold.
    public var sold: Int64 = 0
    /// The most units that a borrower may keep. While it is 0, each order must get its units from the home.
    public var maxShare: Int64 = 0
    /// The units that the home has lent or sold beyond the supply, because a database has lost commits. Units that reach the
    /// shelf cover it before any is lent. It is always 0 at a borrower.
    public var deficit: Int64 = 0
    /// The latest report of each borrower, including removed ones. A borrower has only its own.
    public private(set) var reports: [Int: Report] = [:]
    private var ledger: StockLedger = StockLedger()

    /// - Parameter available: at the beginning, the whole stock for the home and 0 for a borrower.
    public init(at partition: Int, available: Int64 = 0) {
        self.partition = partition
        self.available = available
    }

    /// Loads the stored values of `reports[borrower]` and `lent(to:)`.
    public mutating func restore(_ report: Report, lent: Int64, of borrower: Int) {
        reports[borrower] = report
        record(lent, from: Self.home, to: borrower)
        record(report.returned, from: borrower, to: Self.home)
    }

    /// Returns the total of all units that were lent to a borrower, as far as this partition knows.
    public func lent(to borrower: Int) -> Int64 { ledger.given(by: String(Self.home), to: String(borrower)) }

    /// Returns a number that rises with each report, loan and return of a borrower.
    package func progress(of borrower: Int) -> Int64 {
        reports[borrower].map { $0.version + $0.returned + lent(to: borrower) } ?? 0
    }

    @discardableResult
    private mutating func record(_ total: Int64, from giver: Int, to taker: Int) -> Int64 {
        ledger.record(total: total, from: String(giver), to: String(taker))
    }
}

// MARK: At a borrower

extension StockPool {
    /// Returns the units that the next report gives back.
    ///
    /// - Parameter earmarked: the units that were lent for orders which are about to take them.
    public func surplus(keeping earmarked: Int64 = 0) -> Int64 {
        available - earmarked > maxShare ? available - earmarked - maxShare / 2 : 0
    }

    /// Takes the surplus off the shelf, and returns the message for the home. Units that were never lent are discarded.
    ///
    /// A borrower that is leaving may be removed once its shelf is empty after the response to such a report. Leaving is
    /// permanent, so that a later owner which does not know of the removal borrows nothing.
    public mutating func report(keeping earmarked: Int64 = 0, isLeaving: Bool = false) -> Report {
        var report = reports[partition] ?? Report()
        if isLeaving { report.isLeaving = true }
        available -= max(0, min(available, available + reserved + sold + report.returned - lent(to: partition)))
        let units = report.isLeaving ? available : surplus(keeping: earmarked)
        available -= units
        report.returned += units
        report.reserved = reserved
        report.sold = sold
        if report != reports[partition] { report.version += 1 }
        reports[partition] = report
        record(report.returned, from: partition, to: Self.home)
        // Units that were taken without a loan count as received. Otherwise the loan that the home records for them would add them again.
        record(available + reserved + sold + report.returned, from: Self.home, to: partition)
        report.received = lent(to: partition)
        return report
    }

    /// Returns whether the home's response shows that this borrower has lost commits.
    public func isOlder(than grant: Grant) -> Bool {
        guard let known = grant.report else { return false }
        let own: Report = reports[partition] ?? Report()
        return known.returned > own.returned || (known.version >= own.version && known != own)
    }

    /// Adds the units that the home has newly lent. After a restore, it also removes those that were already returned.
    public mutating func receive(_ grant: Grant) {
        available += record(grant.lent, from: Self.home, to: partition)
        maxShare = grant.maxShare
        guard isOlder(than: grant), let known = grant.report else { return }
        var own: Report = reports[partition] ?? Report()
        // Units that were sold or reserved again cannot be returned. The home lends them at the next report, and a
        // later call removes them.
        let units: Int64 = max(0, min(available, known.returned - own.returned))
        available -= units
        own.returned += units
        own.version = max(own.version, known.version) + 1
        if own.returned < known.returned { maxShare = 0 }
        reports[partition] = own
        record(own.returned, from: partition, to: Self.home)
    }
}

// MARK: At the home

extension StockPool {
    /// The units that are in transit or on the shelves of borrowers, according to their latest reports.
    public var availableElsewhere: Int64 { reports.keys.reduce(0) { $0 + held(by: $1) } }

    /// The units that are reserved in all partitions, according to the latest reports.
    public var totalReserved: Int64 { reports.values.reduce(reserved) { $0 + $1.reserved } }

    /// The units that are sold in all partitions, according to the latest reports.
    public var totalSold: Int64 { reports.values.reduce(sold) { $0 + $1.sold } }

    /// The units that may be available, in transit or reserved anywhere. The product is sold out for an order that needs more.
    ///
    /// Late reports only make it larger, except that a sale which a borrower undoes counts once it is reported.
    /// It is negative if more units were sold than the supply.
    public var unsold: Int64 { available + availableElsewhere + totalReserved - deficit }

    /// All units, sold or not. It does not depend on the age of the reports.
    public var supply: Int64 { unsold + totalSold }

    /// Puts the units that a borrower has returned on the shelf. A late or duplicated report changes nothing.
    ///
    /// If the borrower has received or taken more than the home has lent, the difference is lent now.
    public mutating func accept(_ report: Report, from borrower: Int) {
        if report.version > reports[borrower]?.version ?? 0 {
            var stored: Report = report
            stored.received = nil
            stored.returned = max(report.returned, reports[borrower]?.returned ?? 0)
            reports[borrower] = stored
            available += record(stored.returned, from: borrower, to: Self.home)
        }
        guard reports[borrower] != nil else { return }
        let used: Int64 = lent(to: borrower) - held(by: borrower)
        deficit += record(max(report.received ?? 0, used), from: Self.home, to: borrower)
        coverDeficit()
    }

    /// Puts the available units of a borrower back on the shelf without its report. Use it only for one that will never sell them.
    public mutating func reclaim(from borrower: Int) {
        guard var report = reports[borrower] else { return }
        report.returned += max(0, held(by: borrower))
        reports[borrower] = report
        available += record(report.returned, from: borrower, to: Self.home)
        coverDeficit()
    }

    /// Reduces the deficit by the units on the shelf.
    package mutating func coverDeficit() {
        let units: Int64 = max(0, min(available, deficit))
        available -= units
        deficit -= units
    }

    /// Takes units off the shelf for a borrower, which gets them with the next grant.
    ///
    /// - Returns: false, with nothing changed, if too few are available, or the borrower is leaving or has never reported.
    @discardableResult
    public mutating func lend(_ units: Int64, to borrower: Int) -> Bool {
        guard units >= 0, units <= available - deficit, reports[borrower]?.isLeaving == false else { return false }
        available -= units
        record(lent(to: borrower) + units, from: Self.home, to: borrower)
        return true
    }

    /// Tops a borrower up if it has used half of its share, and returns the response to its report.
    ///
    /// - Parameters:
    ///   - partitions: their number, including the home.
    ///   - isRecalling: whether all units must come home even if there are plenty, for example because orders are queued.
    public mutating func grant(to borrower: Int, partitions: Int, isRecalling: Bool = false) -> Grant {
        grant(to: borrower, partitions: partitions, isRecalling: isRecalling, topsUp: true)
    }

    /// - Parameter topsUp: if false, the borrower keeps its share but gets no more.
    package mutating func grant(to borrower: Int, partitions: Int, isRecalling: Bool, topsUp: Bool) -> Grant {
        coverDeficit()
        // The home keeps at least half, from which it tops up the partitions that sell fastest.
        let share = (available + availableElsewhere) / 2 / Int64(max(2, partitions))
        guard !isRecalling, available > 0, share >= Self.minShare, reports[borrower]?.isLeaving == false else {
            return Grant(lent: lent(to: borrower), maxShare: 0, report: reports[borrower])
        }
        let held = held(by: borrower)
        if topsUp, held <= share / 2 { lend(min(share - held, available / 2), to: borrower) }
        return Grant(lent: lent(to: borrower), maxShare: 2 * share, report: reports[borrower])
    }

    /// Returns the units that are in transit to a borrower or on its shelf, according to its latest report.
    public func held(by borrower: Int) -> Int64 {
        reports[borrower].map { ledger.share(of: String(borrower)) - $0.reserved - $0.sold } ?? 0
    }
}
