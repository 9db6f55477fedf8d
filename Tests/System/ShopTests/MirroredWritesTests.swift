import ApusApp
import ApusRPC
import Testing

@testable import shop

struct MirroredWritesTests {
    @Test func `a mirrored order changes no cart, order or stock, and mirrored reads are served`() async throws {
        try await ServiceBench.run { bench in
            let (token, mark) = (try await bench.newUser().accessToken, [("apus-mirror", "1")])
            _ = try await bench.call(
                "POST", "/cart", token: token, json: ["product_id": "enamel-mug", "quantity": 1])
            func state() async throws -> [[String: JSONValue]] {
                var bodies: [[String: JSONValue]] = []
                for path in ["/cart", "/orders", "/products"] {
                    let response = try await bench.call("GET", path, token: token, headers: mark)
                    #expect(response.status == 200)
                    bodies.append(response.json)
                }
                return bodies
            }
            let before = try await state()
            let order = try await bench.call(
                "POST", "/orders", token: token, headers: mark + [("idempotency-key", "k")],
                body: Array(#"{"card_number":"4242424242424242"}"#.utf8))
            #expect(order.status == 403 && order.headers["apus-mirror"] == "refused")
            #expect(try await state() == before)
        }
    }
}
