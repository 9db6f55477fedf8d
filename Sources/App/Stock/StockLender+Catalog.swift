import ApusPrimitives
import Foundation

extension StockLender {
    /// Takes back the changes of products that only a borrower still has.
    ///
    /// - Returns: the home's latest revision, if the borrower is still ahead and can supply the rest.
    func restoreCatalog(from request: StockExchange.Request, _ connection: any SQLConnection) throws -> Int64? {
        let theirs: Int64 = request.catalogVersion
        guard theirs > 0 else { return nil }
        guard let latest = try Product.latestRevision(in: connection) else {
            if try Product.changes(after: theirs - 1, in: connection).isEmpty { reportLostChanges(upTo: theirs) }
            return nil
        }
        guard latest < theirs else { return nil }
        reportLostChanges(upTo: theirs)
        // After a change at the home, the page could overwrite something newer.
        guard let page = request.lostChanges, page.revision == latest else { return latest }
        guard let products = try? JSONDecoder().decode([Product].self, from: Data(page.json.utf8)) else {
            throw FieldErrors.fail("lostChanges", "must be a list of products")
        }
        try Product.store(products, in: connection)
        let restored: Int64 = try Product.latestRevision(in: connection) ?? latest
        if restored > latest {
            recall.gate.log.logger.notice(
                "restored products from another partition",
                metadata: ["borrower": "\(request.borrower)", "products": "\(products.count)"])
            // The borrowers' reports of these products have been ignored so far.
            recall.gate.restart()
        }
        return restored < theirs ? restored : nil
    }

    private func reportLostChanges(upTo revision: Int64) {
        guard lostRevision.withLock({ exchange(&$0, with: max($0, revision)) }) < revision else { return }
        recall.gate.log.record(
            .product, "the home has lost changes of products that another partition has", ["revision": "\(revision)"])
    }
}
