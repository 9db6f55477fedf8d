import ApusGRPC
import Foundation
import Testing

@testable import ApusRPC

/// The schemas of types that the protocols represent differently.
@Suite struct SchemaTests {
    private struct Order: Codable, Sendable { var price: Decimal, extra: JSONValue?, path: Points }

    /// Decodes a list by hand.
    private struct Points: Codable, Sendable, SchemaExample {
        var x: Int, y: Int

        static let schemaExample = Points(x: 0, y: 0)

        init(x: Int, y: Int) { (self.x, self.y) = (x, y) }

        init(from decoder: any Decoder) throws {
            var list = try decoder.unkeyedContainer()
            (x, y) = (try list.decode(Int.self), try list.decode(Int.self))
        }

        func encode(to encoder: any Encoder) throws {
            var list = encoder.unkeyedContainer()
            try list.encode(x)
            try list.encode(y)
        }
    }

    @Test func `a schema distinguishes numbers and arbitrary JSON from text`() throws {
        guard case .structure(let order) = try TypeSchema.of(Order.self) else { throw Problem.internalError() }
        #expect(order.fields.map(\.schema) == [.decimal, .json, .array(.json)])
        var schemas = OpenAPISchemas()
        #expect(
            schemas.object(order, without: []) == [
                "type": "object", "required": ["price", "path"],
                "properties": ["price": ["type": "number"], "extra": [:], "path": ["type": "array", "items": [:]]],
            ])
    }

    @Test func `protocols without JSON name the field that has it`() throws {
        let service = RPCService("Shop") { $0.on(RPCMethod<Order, Int>("Shop.Buy")) { _ in 1 } }
        let error = #expect(throws: TypeSchema.Unknown.self) { try GRPCService(service) }
        #expect(error?.place == "Order.extra")
        #expect(throws: TypeSchema.Unknown.self) { try GobPlan.of(Order.self) }
    }
}
