import ApusApp
import ApusSQL
import ApusSites
import Foundation
import TestSupport
import Testing

@testable import shop

struct SiteMarkTests {
    @Test(arguments: [false, true])
    func `only data that an earlier release made a site predates TLS`(wasSite: Bool) async throws {
        let (directory, database) = (try TemporaryDirectory(), try SQLiteDatabase.inMemory())
        defer { database.close() }
        try SiteKey().write(to: directory.file("sites.key"))
        try "key: sites.key\nsites: [{name: a, url: 'http://127.0.0.1:1', link: '127.0.0.1:2'}]"
            .write(toFile: directory.file("sites.yaml"), atomically: false, encoding: .utf8)
        let choice = try #require(
            try SiteChoice(AppVariables(["SHOP_SITE": "a", "SHOP_SITES": directory.file("sites.yaml")])))
        if wasSite {
            try await database.migrate(ShopPart.cart.siteMigrations.filter { $0.group == "shop-site" })
            try await database.execute("INSERT INTO shop_site VALUES ('a', 1)")
        }
        for _ in 0..<2 {
            try await SiteMark.write(choice, of: .cart, to: database)
            #expect(try await SiteMark.predatesTLS(database) == wasSite)
        }
    }
}
