import ApusApp
import ApusRPC
import Testing

@testable import shop

/// The JSON that the order service writes by hand.
struct OrderJSONTests {
    private static let line = OrderLine(productID: "mug", name: "“Mug” \"A\"", unitPrice: 2, quantity: 3, total: 6)
    private static let order = Order(
        id: "A", userID: "ada", status: .cancelled, reason: "no", total: 6, currency: "EUR", lines: [line], createdAt: 0
    )

    private static func text(_ value: some Encodable) throws -> String {
        String(decoding: try JSONCoding.encode(value), as: UTF8.self)
    }

    @Test func `the state of a saga is stored as its encoder would store it`() throws {
        let order = Order(
            id: "A", userID: "ada", status: .pending, reason: nil, total: 12, currency: "EUR",
            lines: [Self.line, Self.line], createdAt: 0)
        let state = OrderSagaState(order, cartVersion: 2, cardToken: "token")
        #expect(try String(decoding: state.json, as: UTF8.self) == Self.text(state))
    }

    @Test func `a view, a receipt and a list have their members in the order of the names`() throws {
        let step = OrderStep(
            name: "n", phase: "p", attempts: 1, undoAttempts: 2, startedAt: "s", endedAt: "e", retryAt: "r")
        let place = QueueEstimate.Place(position: 4, waitMilliseconds: 5)
        let view = OrderView(record: OrderRecord(order: Self.order), steps: [step], queue: place, site: "east")
        let head = try
            #"{"created_at":"1970-01-01T00:00:00.000Z","currency":"EUR","id":"A","lines":[\#(Self.text(Self.line))],"#
        let whole =
            try head
            + #""queue":\#(Self.text(place)),"reason":"no","site":"east","status":"cancelled","steps":[\#(Self.text(step))],"total":6}"#
        #expect(String(decoding: view.json, as: UTF8.self) == whole)
        let placement = OrderService.Placement(order: Self.order, isNew: false, place: nil)
        #expect(String(decoding: placement.json, as: UTF8.self) == head + #""status":"pending","total":6}"#)
        #expect(
            String(decoding: OrderList(orders: [view, view], nextCursor: nil).json, as: UTF8.self)
                == #"{"next_cursor":null,"orders":[\#(whole),\#(whole)]}"#)
    }
}
