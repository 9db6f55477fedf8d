import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import ApusShopImport
@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct ProductImportRoutesTests {
        @Test(.timeLimit(.minutes(2)))
        func `only a merchant imports, and a dry run changes nothing`() async throws {
            let shop = try await LiveShop()
            try await shop.start()
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            let ada = try await Customer("ada", client: .shared, url: shop.url)
            func post(_ query: String, file: [UInt8] = Array("name;price\nSofa;1.200\n".utf8)) async throws
                -> Customer.Response
            {
                var request = HTTPClientRequest(url: shop.url + "/admin/products/import" + query)
                request.method = .POST
                request.headers = ["authorization": "Bearer \(ada.tokens.access)", "content-type": "text/csv"]
                request.body = .bytes(file)
                let response = try await HTTPClient.shared.execute(request, timeout: .seconds(20))
                let body = try await response.body.collect(upTo: 1 << 20)
                return Customer.Response(status: Int(response.status.code), body: Array(buffer: body))
            }

            #expect(try await post("").status == 403)
            #expect(try await shop.command(["merchants", "add", ada.email]).status == 0)
            let ambiguous = try await post("")
            #expect(ambiguous.status == 422 && ambiguous.text.contains("decimal=comma"), "\(ambiguous.text)")
            #expect(try await post("?decimal=comma&dry-run=1").status == 400)
            for (query, added) in [("&dry_run=true", 1), ("&dry_run", 1), ("", 1), ("", 0)] {
                #expect(try await post("?decimal=comma" + query).decode(ProductImportReport.self).added == added)
            }

            let czech = Array("sep=;\r\nname;price\r\nH".utf8) + [0xF8] + Array("eben;2,50\r\n".utf8)
            let unnamed = try await post("", file: czech)
            #expect(unnamed.status == 422)
            #expect(unnamed.text.contains("as UTF-8, or name its encoding with the parameter encoding"))
            #expect(try await post("?encoding=czech", file: czech).status == 400)
            let report = try await post("?encoding=windows-1250&dry_run", file: czech).decode(ProductImportReport.self)
            #expect(report.changes.first?.contains("Hřeben") == true)

            let directory = try TemporaryDirectory()
            try Data(czech).write(to: directory.url.appending(path: "czech.csv"))
            let command = ["products", "import", directory.file("czech.csv")]
            #expect(try await shop.command(command).status == 1)
            #expect(try await shop.command(command + ["--encoding", "windows-1250"]).output.contains("Hřeben"))
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }
    }
}
