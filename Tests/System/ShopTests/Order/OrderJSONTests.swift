import ApusApp
import ApusObservability
import ApusSecurity
import Testing

@testable import shop

/// The bytes that clients, subscribers and earlier releases read.
struct OrderJSONTests {
    private static let line = OrderLine(productID: "mug", name: "“Mug” \"A\"", unitPrice: 2, quantity: 3, total: 6)
    private static let lineText = #"{"name":"“Mug” \"A\"","product_id":"mug","quantity":3,"total":6,"unit_price":2}"#
    private static let order = Order(
        id: "A", userID: "ada", status: .cancelled, reason: "no", total: 6, currency: "EUR", lines: [line], createdAt: 0
    )

    private static func text(_ value: some Encodable) throws -> String {
        String(decoding: try JSONCoding.encodeQuickly(value), as: UTF8.self)
    }

    @Test func `the state of a saga has the members of earlier releases`() throws {
        let state = OrderSagaState(Self.order, cartVersion: 2, cardToken: "token")
        #expect(
            try Self.text(state) == """
                {"cardToken":"token","cartVersion":2,"currency":"EUR","lines":[{"product_id":"mug","quantity":3}],\
                "orderID":"A","total":6,"userID":"ada"}
                """)
    }

    @Test func `an order, a receipt and a list have their members in the order of the names`() throws {
        let step = OrderStep(name: "n", phase: "p", attempts: 1, undoAttempts: 2, startedAt: "s")
        let place = QueueEstimate.Place(position: 4, waitMilliseconds: 5)
        let view = OrderAPI.OrderResponse(OrderRecord(order: Self.order), steps: [step], queue: place, site: "east")
        let head = #"{"created_at":"1970-01-01T00:00:00.000Z","currency":"EUR","id":"A","lines":[\#(Self.lineText)],"#
        let whole = """
            \(head)"queue":{"estimated_wait_ms":5,"position":4},"reason":"no","site":"east","status":"cancelled",\
            "steps":[{"attempts":1,"name":"n","phase":"p","started_at":"s","undo_attempts":2}],"total":6}
            """
        #expect(try Self.text(view) == whole)
        let placement = OrderService.Placement(order: Self.order, isNew: false, place: nil)
        #expect(try Self.text(placement.response) == head + #""status":"pending","total":6}"#)
        #expect(
            try Self.text(OrderAPI.ListResponse(orders: [view, view], nextCursor: nil))
                == #"{"next_cursor":null,"orders":[\#(whole),\#(whole)]}"#)
    }

    @Test func `an event has no trace in its body`() throws {
        let event = OrderEvent(
            kind: .placed, orderID: "A", userID: "ada", time: 1, total: 6, currency: "EUR", lines: [Self.line],
            trace: TraceContext(traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))
        #expect(
            try Self.text(event) == """
                {"currency":"EUR","event":"placed","lines":[\(Self.lineText)],"order_id":"A","time_ms":1,"total":6,\
                "user_id":"ada"}
                """)
    }

    @Test func `the tag of a cart is that of earlier releases`() {
        let lines = [9, 8].map {
            CartAPI.Line(productID: "p\($0)", name: "", unitPrice: Money(250), quantity: 10 - $0, total: .zero)
        }
        for (count, content) in [(0, ""), (1, "p9 1 250"), (2, "p8 2 250,p9 1 250")] {
            let cart = CartAPI.CartResponse(
                lines: Array(lines.prefix(count)), total: .zero, currency: "EUR", version: 1)
            #expect(CartTag.of(cart) == "\"\(Secrets.digest(content))\"")
        }
    }
}
