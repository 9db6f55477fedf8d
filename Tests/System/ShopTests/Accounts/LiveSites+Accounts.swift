import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import shop

extension LiveSites {
    /// Changes the role, the password and the existence of an account, each at another site.
    func checkAccountChanges(of customer: Customer) async throws {
        var kept: Customer = customer.at(c)
        var other: Customer = customer.at(a)
        try await kept.logInAgain()
        try await other.logInAgain()
        let path: String = "/users/\(try await kept.profile().decode(UserAPI.UserResponse.self).id)"
        #expect(try await a.command(["merchants", "add", customer.email]).status == 0)
        let changed: Customer.Response = try await Customer.call(
            .shared, .POST, c.url + path + "/password", token: kept.tokens.access,
            body: ["current_password": Customer.password, "new_password": "another horse"])
        #expect(changed.status == 204, "\(changed.text)")
        for shop in all {
            try await eventually { try await other.at(shop).profile().status == 401 }
            try await eventually { try await kept.at(shop).profile().text.contains("merchant") }
        }
        #expect(try await b.command(["merchants", "list"]).output.contains(customer.email))
        try await eventually {
            try await Customer.call(
                .shared, .DELETE, b.url + path, token: kept.tokens.access, body: ["password": "another horse"]
            ).status == 204
        }
        let successor: Customer = try await Customer(
            String(customer.email.prefix { $0 != "@" }), client: .shared, url: b.url)
        for shop in all {
            try await eventually { try await kept.at(shop).profile().status == 401 }
            try await eventually { try await successor.at(shop).profile().text.contains(customer.email) }
            #expect(try await !successor.at(shop).profile().text.contains("merchant"))
        }
    }
}
