import ApusApp
import ApusRPC
import TestSupport
import Testing

@testable import shop

/// Tests the amount that a buyer is charged, and the data and attempts that are denied to strangers.
struct BuyerTrustTests {
    @Test(arguments: ["rows", "crdt"].prefix(Search.count(1, of: 2)))
    func `an order is for the cart that it names, and stays off the public page`(carts: String) async throws {
        try await ServiceBench.run(variables: ["SHOP_CARTS": carts]) { bench in
            let token = try await bench.newUser().accessToken
            func add() async throws -> String {
                let added = try await bench.call(
                    "POST", "/cart", token: token, json: ["product_id": "enamel-mug", "quantity": 1])
                return added.headers["etag"] ?? "none"
            }
            @Sendable func order(_ tag: String, key: String = "k", _ more: String = "") async throws
                -> ServiceBench.Response
            {
                try await bench.call(
                    "POST", "/orders", token: token,
                    headers: [("content-type", "application/json"), ("if-match", tag), ("idempotency-key", key)],
                    body: Array(#"{"card_number":"4242424242424242"\#(more)}"#.utf8))
            }
            let (old, seen) = (try await add(), try await add())
            #expect(try await order(old).slug == "cart-changed")
            #expect(try await order("W/" + seen).status == 409)
            #expect(try await order("unquoted").status == 400)
            #expect(try await order("*", #","expected_total":1"#).status == 409)
            let placed = try await order(#""a,b", "# + seen)
            #expect(placed.status == 201)
            #expect(try await order(seen).body == placed.body)

            let next = try await add()
            let statuses = try await withThrowingTaskGroup(of: Int.self) { group in
                for key in 0..<6 { group.addTask { try await order(next, key: "\(key)").status } }
                return try await group.reduce(into: [Int]()) { $0.append($1) }
            }
            #expect(statuses.sorted() == [201, 409, 409, 409, 409, 409])
            let list = try await bench.call("GET", "/orders", token: token)
            #expect(try list.decode(as: Customer.Page.self).orders.count == 2)

            let id = try placed.decode(as: Customer.Placed.self).id
            let front = try await bench.call("GET", "/").text
            #expect(front.contains("14.90 EUR") && !front.contains(id) && !front.contains("127.0.0.1"))
            #expect(try await bench.call("GET", Dashboard.path, at: "dashboard-1").text.contains(id))
        }
    }

    @Test func `concurrent guesses at variants of an address share one limit, and right passwords all pass`()
        async throws
    {
        let service = try await UserServiceTests().service()
        _ = try await service.create(UserServiceTests.request())
        func statuses(_ password: String) async -> [Int] {
            await withTaskGroup(of: Int.self) { group in
                for email in ["ada@example.org", "ADA@Example.org"].flatMap({ Array(repeating: $0, count: 6) }) {
                    group.addTask {
                        do { _ = try await service.logIn(.init(email: email, password: password)) } catch {
                            return (error as? Problem)?.status ?? 500
                        }
                        return 200
                    }
                }
                return await group.reduce(into: [Int]()) { $0.append($1) }
            }
        }
        #expect(await Set(statuses("correct horse")) == [200])
        #expect(await Set(statuses("wrong horse")) == [401, 429])
    }
}
