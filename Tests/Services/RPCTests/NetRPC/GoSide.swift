import ApusRPC
import Foundation

/// The types and the service of Tests/Services/Peers/RPC/go, as Swift has them.
enum GoSide {
    struct Factors: Codable, Equatable, Sendable { var a: Int, b: Int }
    struct Quotient: Codable, Equatable, Sendable { var quo: Int, rem: Int }
    struct Circle: Codable, Equatable, Sendable { var radius: Double }

    final class Node: Codable, Equatable, Sendable {
        let value: Int
        let next: Node?

        init(_ value: Int, _ next: Node? = nil) { (self.value, self.next) = (value, next) }

        static func == (one: Node, other: Node) -> Bool { one.value == other.value && one.next == other.next }
    }

    struct Everything: Codable, Equatable, Sendable {
        var flag = false
        var small: Int8 = 0
        var number = 0
        var positive: UInt64 = 0
        var ratio = 0.0
        var single: Float = 0
        var text = ""
        var bytes = Data()
        var numbers: [Int] = []
        var counts: [String: Int] = [:]
        var names: [Int: [String]] = [:]
        var node = Node(0)
        var pointer: Node?
        /// Go's zero.
        var time = Date(timeIntervalSinceReferenceDate: -63_113_904_000)
        var id = 0

        static let full = Everything(
            flag: true, small: .min, number: .min, positive: .max, ratio: 0.1, single: 1.5, text: "héé 🐦",
            bytes: Data([0, 255]), numbers: [0, -1, 300], counts: ["a": 1, "b": 0], names: [7: ["x", ""]],
            node: Node(1, Node(2, Node(3))), pointer: Node(4), time: Date(timeIntervalSince1970: 1_700_000_000.5),
            id: 42)
    }

    static let multiply = RPCMethod<Factors, Int>("Arith.Multiply", .safe)
    static let divide = RPCMethod<Factors, Quotient>("Arith.Divide", .safe)
    static let echo = RPCMethod<Everything, Everything>("Arith.Echo", .safe)

    static let arith = RPCService("Arith") { service in
        // Damaged numbers may be of any size.
        service.on(multiply) { $0.a &* $0.b }
        service.on(divide) { factors in
            guard factors.b != 0 else { throw Problem(status: 422, detail: "divide by zero") }
            return Quotient(
                quo: factors.a.dividedReportingOverflow(by: factors.b).partialValue,
                rem: factors.a.remainderReportingOverflow(dividingBy: factors.b).partialValue)
        }
        service.on(echo) { $0 }
    }
}
