import ApusRPC
import ApusSecurity
import Foundation
import Testing

@testable import shop

/// Compares the JSON that the shop writes by hand with the output of `Codable`.
@Suite struct DirectJSONTests {
    private static let names = ["Mug", "", "Print “First light” 8×42 🐦", "a \"b\" \\ /c\n\t\u{1}"]
    private static let lines = names.enumerated().map { number, name in
        CartAPI.Line(
            productID: "p\(9 - number)", name: name, unitPrice: Money(250), quantity: Int64(number + 1),
            total: Money(.max))
    }

    @Test(arguments: 0...4) func `a cart has the same bytes`(count: Int) throws {
        var cart = CartAPI.CartResponse(
            lines: Array(Self.lines.prefix(count)), total: Money(-1), currency: "EUR", version: 7)
        #expect(cart.json == (try JSONCoding.encode(cart)))
        for index in cart.lines.indices { cart.lines[index].available = Int64(index) }
        cart.degraded = true
        cart.cutOff = false
        cart.pricedAt = "2026-01-01T00:00:00Z"
        #expect(cart.json == (try JSONCoding.encode(cart)))
    }

    @Test func `an event has the same bytes`() throws {
        var event = OrderEvent(kind: .placed, orderID: "o", userID: "u", time: 1 << 41, total: 0, currency: "EUR")
        #expect(event.json == (try JSONCoding.encode(event)))
        event.lines = CartSnapshot(.init(lines: Self.lines, total: .zero, currency: "EUR", version: 1)).lines
        event.reason = Self.names.joined()
        #expect(event.json == (try JSONCoding.encode(event)))
    }

    @Test func `the quick reader of events agrees with the decoder, or declines`() throws {
        let lines = CartSnapshot(.init(lines: Self.lines, total: .zero, currency: "EUR", version: 1)).lines.prefix(3)
        let event = OrderEvent(
            kind: .placed, orderID: "o", userID: "u", time: 1 << 41, total: 0, currency: "EUR",
            lines: lines.map { .init(productID: $0.productID, name: $0.name, unitPrice: 1, quantity: 20, total: 20) },
            reason: "why")
        let json = event.json
        #expect(OrderEvent(plainJSON: json) == event)
        for index in json.indices {
            #expect(OrderEvent(plainJSON: Array(json[..<index])) == nil)
            for replacement in ["", "0", "-", ".", ",", " ", "\"", "\\", "\n", "}", "]", "99999999999999999999"] {
                var changed = json
                changed.replaceSubrange(index...index, with: replacement.utf8)
                guard let read = OrderEvent(plainJSON: changed) else { continue }
                #expect(try read == JSONDecoder().decode(OrderEvent.self, from: Data(changed)))
            }
        }
    }

    @Test func `the tag of a cart is that of earlier releases, in the cart and in the order service`() {
        for (count, content) in [(0, ""), (1, "p9 1 250"), (2, "p8 2 250,p9 1 250")] {
            let cart = CartAPI.CartResponse(
                lines: Array(Self.lines.prefix(count)), total: .zero, currency: "EUR", version: 1)
            #expect(CartTag.of(cart) == "\"\(Secrets.digest(content))\"")
            #expect(CartTag.of(CartSnapshot(cart).lines) == CartTag.of(cart))
        }
    }
}
