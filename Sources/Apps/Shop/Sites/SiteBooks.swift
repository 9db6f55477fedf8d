import ApusPlacement
import ApusSQL

/// An excerpt of a site's rows about all sites.
struct SiteBooks: Sendable {
    let name: String
    var ledgers: [String: StockLedger] = [:]
    /// The units of lost orders that the inventory has written off.
    var lostPieces = Books.Quantities()
    var copies: [String: OrderCopy] = [:]
    /// Its own orders that it knows only from other sites, by ID.
    var lost: Set<String> = []

    mutating func readStock(_ connection: any SQLConnection) throws {
        ledgers = try StockLedger.read(connection)
        lostPieces = try StockLedger.lost(connection)
    }

    mutating func readCopies(where condition: SQLQuery, _ connection: any SQLConnection) throws {
        for row in try connection.query("SELECT content, is_lost FROM order_copies WHERE \(condition)") {
            let copy = try OrderCopies.decoded(row.decode(at: 0))
            copies[copy.order.id] = copy
            if try row.decode(at: 1, as: Int64.self) != 0 { lost.insert(copy.order.id) }
        }
    }

    var notes: [Discrepancy] {
        lost.compactMap { copies[$0] }.map {
            let state = $0.stage == .abandoned ? "of unknown outcome" : $0.order.status.rawValue
            return Discrepancy(
                subject: "order \($0.order.id) (\(state), \(Money($0.order.total).text(in: $0.order.currency)))",
                text: "\(name) lost it in a restore and has a copy back; its payment is in no ledger")
        }
    }
}
