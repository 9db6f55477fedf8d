import ApusApp
import Foundation
import TestSupport
import Testing

@testable import shop

struct OrderMailTests {
    @Test func `a sender without a name signs with its domain`() throws {
        let names = ["a@nest.example", "<a@nest.example>", " Nest <a@b.example>"].map {
            MailSettings(AppVariables(["MAIL_FROM": $0])).shopName
        }
        #expect(names == ["nest.example", "nest.example", "Nest"])
    }

    /// An order with an expected total begins as a draft, which stores the address earlier.
    @Test(arguments: [nil, 2_980] as [Int64?])
    func `a file has the products, the address, a link and the shop's name, and is erased with its account`(
        total: Int64?
    )
        async throws
    {
        try await ServiceBench.run(variables: ["MAIL_FROM": #""Nest, Feder & Cö" <nest@example.com>"#]) {
            bench in
            func file(_ name: String) async throws -> [UInt8] {
                let url = bench.directory.appending(path: "mail/\(name).eml")
                try await eventually { (try? Data(contentsOf: url))?.isEmpty == false }
                return Array(try Data(contentsOf: url))
            }
            func text(_ name: String) async throws -> String {
                String(decoding: try await file(name), as: UTF8.self).replacing("=\r\n", with: "").replacing(
                    "\r\n", with: "\n")
            }
            let token = try await bench.newUser().accessToken
            let users = UserStore(database: bench.database(.user))
            let user = try #require(try await users.account(email: "ada@example.org")).id
            _ = try await users.update(user) { $0.setMerchant(true, now: 1) }
            func orderMugs(_ quantity: Int64, expectedTotal: Int64? = nil) async throws -> String {
                _ = try await bench.call(
                    "PUT", "/cart/enamel-mug", token: token, json: ["quantity": .integer(quantity)])
                let address = Address(name: "Ada", street: "Eaves 1", postalCode: "3011", city: "Bern", country: "CH")
                let order = OrderRequest(
                    cardNumber: TestCard.approves.rawValue, expectedTotal: expectedTotal, address: address)
                let id = try await bench.call("POST", "/orders", token: token, body: JSONCoding.encode(order))
                    .decode(as: OrderAPI.OrderResponse.self).id
                try await eventually {
                    try await bench.call("GET", "/orders/\(id)?wait_ms=2000", token: token).json["status"] != "pending"
                }
                return id
            }
            try await bench.database(.inventory).execute(
                "UPDATE products SET name = \("Mug\r\nBcc: eve")")
            let id = try await orderMugs(2, expectedTotal: total)
            _ = try await bench.call("POST", "/admin/orders/\(id)/refund", token: token)
            for event in ["placed", "confirmed", "cancelled"] {
                let mail = try await text("\(id).\(event)")
                for part in [
                    "2 x Mug Bcc: eve: 29.80 EUR", "Ada\n  Eaves 1\n  3011 Bern\n  CH\n", "/store/orders/\(id)\n",
                ] {
                    #expect(mail.contains(part), "\(mail)")
                }
                #expect(mail.hasSuffix("\nNest, Feder & C=C3=B6\n") && !mail.contains("Apus"), "\(mail)")
            }

            try await bench.database(.inventory).execute(
                "UPDATE products SET initial = initial - available, available = 0")
            let tooMany = try await orderMugs(1)
            #expect(try await text("\(tooMany).cancelled").contains("Not enough =E2=80=9CMug Bcc: eve=E2=80=9D"))

            _ = try await bench.call("POST", "/users/password-resets", json: ["email": "ada@example.org"])
            try await eventually { try Mails.names(in: bench.directory.path).contains { $0.hasSuffix(".reset.eml") } }
            let reset = try #require(Mails.names(in: bench.directory.path).first { $0.hasSuffix(".reset.eml") })
            let resetText = try await text(String(reset.dropLast(4)))
            #expect(!resetText.contains("Apus"))

            // The first release wrote no user ID, and only a header counts as one.
            #expect(resetText.contains("X-Shop-User: \(user)"))
            for (name, to) in [("old", "ada@example.org"), ("other", "bob@example.org")] {
                try Data("To: <\(to)>\r\n\r\nX-Shop-User: \(user)\r\n".utf8).write(
                    to: bench.directory.appending(path: "mail/\(name).eml"))
            }
            _ = try await bench.call("DELETE", "/users/\(user)", token: token, json: ["password": "correct horse"])
            try await eventually { try Mails.names(in: bench.directory.path) == ["other.eml"] }
        }
    }
}
