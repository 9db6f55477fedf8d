/// An order that ended before the retention period, and has no open saga or refund.
struct ExpiredOrder: Sendable {
    let id: String
    let userID: String
    let isConfirmed: Bool
    /// Whether it was confirmed and later cancelled, by the merchant or as a duplicate.
    let isRefunded: Bool
    /// False if it was refunded, and its units stayed sold.
    let restocks: Bool
    let total: Int64
    /// Nil once the saga is removed.
    let sagaPhase: String?
    var quantities: [String: Int64] = [:]

    /// Returns whether its records agree with it. Otherwise all of them stay, as evidence for the audit.
    ///
    /// - Parameter balance: the sum of its ledger entries.
    func agrees(reservation: WorkingRecords.Record?, checkout: WorkingRecords.Record?, balance: Int64) -> Bool {
        let wasSold: Bool = isConfirmed || isRefunded
        func matches(_ record: WorkingRecords.Record?, _ states: [String]) -> Bool {
            // The saga is removed first, so a record that is missing before then was lost.
            guard let record else { return !wasSold || sagaPhase == nil }
            return states.contains(record.state) && (record.userID ?? userID) == userID
                && (!wasSold || record.quantities == quantities)
        }
        return balance == (isConfirmed ? total : 0)
            && (sagaPhase == nil || sagaPhase == (wasSold ? "succeeded" : "compensated"))
            && matches(reservation, isConfirmed || !restocks ? ["committed"] : ["released", "expired"])
            && matches(checkout, wasSold ? ["taken"] : ["restored"])
    }
}
