import ApusPlacement
import ApusSQL

/// What a site has written down about all sites.
struct SiteBooks: Sendable {
    let name: String
    var ledgers: [String: StockLedger] = [:]
    /// The pieces of `lost`, as the inventory has written them off.
    var lostPieces = Books.Quantities()
    var copies: [String: OrderCopy] = [:]
    /// Its own orders that it knows only from other sites, by ID.
    var lost: Set<String> = []

    /// Adds what the database of `part` has.
    func reading(_ part: ShopPart, _ connection: any SQLConnection) throws -> SiteBooks {
        var books = self
        if part == .inventory {
            (books.ledgers, books.lostPieces) = (try StockLedger.read(connection), try StockLedger.lost(connection))
        }
        guard part == .order else { return books }
        for row in try connection.query("SELECT content, is_lost FROM order_copies") {
            let copy = try OrderCopies.decoded(row.decode(at: 0))
            books.copies[copy.order.id] = copy
            if try row.decode(at: 1, as: Int64.self) != 0 { books.lost.insert(copy.order.id) }
        }
        return books
    }

    /// A line for each order that a restore took from this site's books.
    var notes: [String] {
        lost.sorted().compactMap { copies[$0] }.map {
            let state = $0.stage == .abandoned ? "of unknown outcome" : $0.order.status.rawValue
            return "order \($0.order.id) (\(state), \(Money($0.order.total).text(in: $0.order.currency))): "
                + "\(name) lost it in a restore and has a copy back; its payment is in no ledger"
        }
    }
}
