import ApusApp
import ApusPlacement
import Testing

@testable import shop

/// Site a has given four of its ten mugs to b, and each has sold three. Each test corrupts one thing.
struct SitesAuditTests {
    private func makeExcerpt(of site: String, initial: Int64) -> SitesAudit.Excerpt {
        let rows = AuditExcerpt(
            products: [.init(id: "mug", initial: initial, available: initial - 3, reserved: 0, sold: 3)],
            orders: [order(site.uppercased(), key: site)])
        let own = SiteExcerpt(
            name: site, ledgers: ["mug": StockLedger(entries: ["a": 10, "b": 0, "a>b": 4])],
            copies: ["A": copy("A", home: "a"), "B": copy("B", home: "b")])
        return (rows, own)
    }

    private func order(_ id: String, key: String, status: String = "confirmed", units: Int64 = 3) -> AuditExcerpt.Order
    {
        AuditExcerpt.Order(
            id: id, userID: "ada", status: status, total: 3, currency: "EUR", idempotencyKey: key, lineTotal: 3,
            quantities: ["mug": units])
    }

    private func copy(_ id: String, home: String) -> OrderCopy {
        let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 1, quantity: 3, total: 3)
        let order = Order(
            id: id, userID: "ada", status: .confirmed, total: 3, currency: "EUR", lines: [line], createdAt: 0)
        return OrderCopy(order, key: id, home: home)
    }

    private func audit(_ spoil: (_ a: inout SitesAudit.Excerpt, _ b: inout SitesAudit.Excerpt) -> Void) throws
        -> [String]
    {
        var (a, b) = (makeExcerpt(of: "a", initial: 6), makeExcerpt(of: "b", initial: 4))
        spoil(&a, &b)
        let audit = try audit(of: [a, b], gone: [])
        return (audit.findings.listed + audit.notes.listed).map(\.description)
    }

    private func audit(of sites: [SitesAudit.Excerpt], gone: [String]) throws -> SitesAudit {
        var audit = try SitesAudit(sites, gone: gone)
        audit.add(sites)
        audit.addKeys(sites)
        return audit
    }

    @Test func `a copy may lag behind a refund`() throws {
        let found = try audit { _, b in
            b.records.orders = [order("B", key: "b", status: "cancelled")]
            b.records.refunds["B"] = .init(isOpen: false)
        }
        #expect(found == [])
    }

    @Test func `consistent sites have no findings`() throws {
        #expect(try audit { _, _ in } == [])
    }

    @Test func `a unit that is sold twice is found`() throws {
        #expect(
            try audit { a, _ in a.records.orders = [order("A", key: "a", units: 8)] } == [
                "product mug: is oversold: 11 were ordered of 10"
            ])
        #expect(
            try audit { a, _ in a = makeExcerpt(of: "a", initial: 7) } == [
                "product mug at a: its share is 6, but it counts 7"
            ])
    }

    @Test func `a transfer that its sender has lost is found`() throws {
        let found = try audit { a, _ in
            a = makeExcerpt(of: "a", initial: 10)
            a.site.ledgers["mug"]?.entries["a>b"] = nil
        }
        #expect(found == ["product mug at b: counts 4, but the sites have given it only 0"])
    }

    @Test func `a key with confirmed orders at two sites is found`() throws {
        #expect(
            try audit { _, b in b.records.orders = [order("B", key: "a")] } == [
                "order B: has the same Idempotency-Key 'a' as order A"
            ])
    }

    @Test func `a site that is gone counts as the others knew it`() throws {
        var b = makeExcerpt(of: "b", initial: 4)
        #expect(throws: AppError.self) { try SitesAudit([b]) }
        #expect(try audit(of: [b], gone: ["a"]).findings.listed == [])
        b.records.orders = [order("B", key: "b", units: 8)]
        #expect(
            try audit(of: [b], gone: ["a"]).findings.listed.map(\.text) == [
                "is oversold: 11 were ordered of 10"
            ])
    }

    @Test func `a copy must agree with its order`() throws {
        #expect(try audit { _, b in b.records.orders = [] }.contains("order B: is known at a, but not at its home b"))
        let cancelled = order("B", key: "b", status: "cancelled")
        #expect(
            try audit { _, b in b.records.orders = [cancelled] }.contains(
                "order B: is confirmed at a, and cancelled at its home b"))
    }

    @Test func `a lost order that was refunded without a restock must be written off, and frees its key`() throws {
        var order = copy("L", home: "a").order
        (order.status, order.reason) = (.cancelled, Refund.orderReason(nil))
        let found = try audit { a, _ in
            a.site.copies["L"] = OrderCopy(order, key: "a", home: "a", restocks: false)
            a.site.lost = ["L"]
        }
        #expect(found == ["product mug at a: lost orders bought 3, but only 0 are written off"])
    }

    @Test func `a lost order must be written off, and one without a copy is named`() throws {
        let lost = try audit { a, _ in
            a.site.copies["L"] = copy("L", home: "a")
            a.site.lost = ["L"]
        }
        #expect(lost == ["product mug at a: lost orders bought 3, but only 0 are written off"])
        #expect(try audit { a, _ in a.site.copies["B"] = nil } == ["order B: only b has it yet"])
    }
}
