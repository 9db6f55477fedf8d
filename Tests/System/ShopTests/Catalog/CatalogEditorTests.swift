import ApusApp
import ApusSecurity
import TestSupport
import TestTiers
import Testing

@testable import shop

extension ProductChange {
    /// Returns the new products `p0`, `p1`…, with 600 units each.
    static func samples(_ count: Int) -> [ProductChange] {
        (0..<count).map { ProductChange(id: "p\($0)", name: "Item \($0)", price: Int64($0), stock: .set(600)) }
    }
}

struct CatalogEditorTests {
    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a large list is applied completely or not at all, and its pages have each product once`(engine: StoreEngine)
        async throws
    {
        let editor = CatalogEditor(database: try await engine.database(InventoryStore.migrations))
        let changes = ProductChange.samples(Search.count(1_100, of: 100_000))
        let error = await #expect(throws: ProductChangeError.self) {
            try await editor.apply(changes + [ProductChange(id: "nameless", price: 1)])
        }
        #expect(error?.index == changes.count)
        let preview = try await editor.apply(changes, dryRun: true)
        #expect(try await editor.product("p0") == nil)
        #expect(try await editor.apply(changes) == preview)

        let revision = try await editor.database.read { try ProductTable.nextRevision(now: 0, $0) }
        #expect(try await editor.apply(changes).filter(\.isChange) == [])
        #expect(try await editor.database.read { try ProductTable.changes(after: revision - 1, $0) } == [])

        var query = ProductQuery(limit: 556)
        var ids: [String] = []
        repeat {
            let page = try await editor.page(query)
            ids += page.products.map(\.id)
            query.cursor = page.nextCursor
        } while query.cursor != nil
        #expect(ids == Catalogue.entries.map(\.id) + changes.map(\.id))
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `search ignores case and accents, and has no wildcards`(engine: StoreEngine) async throws {
        let inventory = InventoryService(database: try await engine.database(InventoryStore.migrations))
        try await inventory.editor.apply([
            ProductChange(id: "a", name: "ÖL 100%!", price: 0), ProductChange(id: "b_1", name: "Чай \\", price: 1),
            ProductChange(id: "nest-box", isWithdrawn: true),
        ])
        let cases: [String: [String]] = [
            "%": ["a"], "!": ["a"], "100 öl": ["a"], "_": ["b_1"], "\\": ["b_1"], "ЧАЙ": ["b_1"], "nest": [],
            "MUG": ["enamel-mug"],
        ]
        for (text, ids) in cases { #expect(try await inventory.products(ProductQuery(search: text)).map(\.id) == ids) }
        for query in [ProductQuery(cursor: "unknown"), ProductQuery(search: "\0")] {
            await #expect(throws: Problem.self) { try await inventory.products(query) }
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `an addition counts once for each key, and limits hold`(engine: StoreEngine) async throws {
        let editor = CatalogEditor(database: try await engine.database(InventoryStore.migrations))
        let id = try await editor.create(.init(name: "Café crème, 1 kg", price: 0, stock: 5)).id
        #expect(id == "cafe-creme-1-kg")
        func add(_ units: Int64) async throws -> Int64 {
            try await editor.changeStock(.init(id: id, add: units, idempotencyKey: "k"), by: "ada").available
        }
        for _ in 0..<2 { #expect(try await add(2) == 7) }
        await #expect(throws: Problem.self) { try await add(3) }
        let invalid: [ProductChange] = [
            .init(id: id, stock: .add(.max)), .init(id: id, stock: .add(.min)), .init(id: id, stock: .add(-8)),
            .init(id: id, stock: .add(CatalogProduct.maxStock)), .init(id: id, stock: .set(-1)),
            .init(id: id, price: .max), .init(id: id, price: -1), .init(id: id, name: " "), .init(id: id, name: "a\nb"),
            .init(id: id, description: "a\0b"),
        ]
        for change in invalid { await #expect(throws: ProductChangeError.self) { try await editor.apply([change]) } }
    }

    @Test func `any text gives a valid ID`() {
        #expect(ProductID.derived(from: "TS_01.XL") == "ts_01.xl")
        let texts: [String] = ["緑茶 1", "紅茶 1", "..", "A/B", String(repeating: "x", count: 300)]
        let ids: [String] = texts.compactMap { ProductID.derived(from: $0) }
        #expect(Set(ids.filter(ProductID.isValid)).count == texts.count)
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `sites agree on the later change, and pass it on`(engine: StoreEngine) async throws {
        let clock = MovableClock()
        var sites: [SiteCatalog] = []
        for name in ["a", "b", "c"] {
            let database = try await engine.database(InventoryStore.migrations + ShopPart.inventory.siteMigrations)
            sites.append(SiteCatalog(siteName: name, database: database, clock: clock.clock))
        }
        let editors = sites.map { CatalogEditor(database: $0.database, clock: clock.clock, hasSharedSupply: true) }
        try await editors[0].apply(ProductChange.samples(510))
        clock.advance(seconds: 1)
        try await editors[2].apply([ProductChange(id: "p9", name: "Later", price: 1)])
        for (site, other) in [(1, 0), (2, 1), (1, 2), (0, 1)] {
            try await sites[site].catchUp(with: sites[other].siteName) { try await sites[other].changes(after: $0) }
        }
        for (index, editor) in editors.enumerated() {
            #expect(try await editor.product("p9")?.name == "Later")
            #expect(try await editor.product("p509")?.available == (index == 0 ? 600 : 0))
        }
    }
}
