import Foundation
import TestSupport
import TestTiers
import Testing

extension LiveTests {
    @Suite(.tags(.system)) struct ProductsCommandTests {
        @Test(.timeLimit(.minutes(2)))
        func `an import is atomic, and repeating it or importing an export changes nothing`() async throws {
            let shop = try await LiveShop()
            let directory = try TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            let path = directory.file("products.csv")

            @discardableResult
            func products(_ words: [String], status: Int32 = 0, prints text: String) async throws -> String {
                let result = try await shop.command(["products"] + words)
                #expect(result.status == status && result.output.contains(text), "\(words): \(result.output)")
                return result.output
            }
            func save(_ text: String) throws { try Data(text.utf8).write(to: URL(filePath: path)) }

            try save("name;price\nTeapot;13\n")
            try await products(["list"], status: 1, prints: "there is no catalog in")
            try await products(["import", path, "--dry-run"], prints: "1 new")
            #expect(!FileManager.default.fileExists(atPath: shop.data))
            try await shop.start()
            try await products(
                ["add", "t1", "--name", "Teapot", "--price", "12,50", "--description", "'=a\n\"b\""],
                prints: "12.50 EUR")
            try await products(["add", "t1", "--name", "Other", "--price", "1"], status: 1, prints: "already exists")
            try save("name;price;stock\nTeapot;13;4\n=Tray;2;-1\n")
            try await products(["import", path], status: 1, prints: "line 3: the stock")
            try save("name;price;stock\nTeapot;13;4\n=Tray;2;1\n")
            try await products(["import", path, "--dry-run"], prints: "~ t1: price 12.50 -> 13.00 EUR, stock 0 -> 4")
            try await products(["import", path], prints: "1 new, 1 changed, 0 unchanged.")
            try await products(["import", path], prints: "0 new, 0 changed, 2 unchanged.")
            try await products(["stock", "t1", "--add", "-1"], prints: "stock 4 -> 3")
            try await products(["withdraw", "t1"], prints: "active -> withdrawn")
            try save(try await products(["export"], prints: "\"'=Tray\""))
            try await products(["import", path], prints: "0 new, 0 changed")
            try await products(["change", "t1", "--restore"], prints: "withdrawn -> active")
            try await products(["list", "--search", "teapot"], prints: "13.00 EUR")
            try save("id,name,price\n" + (1...60).map { "00\($0),Pin \($0),1\n" }.joined())
            try await products(["import", path, "--dry-run"], prints: "0060")
            try await products(["import", path], prints: "and 10 more")
            try save("id,name,price\n7,Pin 7,2\n")
            try await products(["import", path], status: 1, prints: "changed the ID 007 to 7")
            try await shop.stop()
            #expect(try await shop.audit().status == 0)
        }
    }
}
