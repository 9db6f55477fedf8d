import ApusJSON
import ApusPrimitives
import Foundation

/// A structure with every kind of value.
struct Everything: Codable, Equatable, Sendable {
    enum Colour: String, Codable, Sendable { case red, green }
    enum Shape: Codable, Equatable, Sendable { case circle(Double), square(side: Int) }

    struct Part: Codable, Equatable, Sendable {
        enum CodingKeys: String, CodingKey {
            case name = "part_name"
            case count = "Count"
        }

        var name: String
        var count: Int?
    }

    var text = ""
    var isSet = false
    var number = 0.0
    var float: Float = 0
    var integer = 0
    var small: Int8 = 0
    var unsigned: UInt64 = 0
    var byte: UInt8 = 0
    var date = Date(timeIntervalSince1970: 0)
    var data = Data()
    var price = Decimal(0)
    var link: URL?
    var colour: Colour?
    var maybe: Int?
    var a10 = 0
    var a9 = 0
    var part: Part?
    var parts: [Part] = []
    var numbers: [Double?] = []
    var counts: [String: Int] = [:]
    var names: [Int: String] = [:]
    var shape: Shape?
    var any: JSONValue?

    static func random(using random: inout SeededRandom) -> Everything {
        func often<Value>(_ value: Value) -> Value? { Bool.random(using: &random) ? value : nil }
        var value = Everything()
        value.text = Self.text(using: &random)
        value.isSet = .random(using: &random)
        value.number = [
            0, -0.0, 1, 0.1, 1e21, 1e-7, .leastNonzeroMagnitude, .greatestFiniteMagnitude, 1e15, 1e16, 123_456_789.125,
        ]
        .randomElement(using: &random)!
        value.float = [0, 1, 0.1, 1e20, 16_777_216, .leastNonzeroMagnitude].randomElement(using: &random)!
        value.integer = [0, 1, -1, .max, .min, 9_007_199_254_740_993].randomElement(using: &random)!
        value.small = .random(in: .min ... .max, using: &random)
        value.unsigned = .random(in: 0 ... .max, using: &random)
        value.byte = .random(in: 0 ... .max, using: &random)
        value.date = Date(timeIntervalSince1970: Double(Int.random(in: 0...4_000_000_000, using: &random)))
        value.data = Data((0..<Int.random(in: 0...9, using: &random)).map { UInt8($0 * 28) })
        value.price = [
            0, -1, Decimal(string: "12345678901234567890.125")!, Decimal(sign: .plus, exponent: 30, significand: 7),
        ]
        .randomElement(using: &random)!
        value.link = often(URL(string: "https://example.org/a%20b?c=d/e#f")!)
        value.colour = often(.green)
        value.maybe = often(5)
        value.part = often(Part(name: Self.text(using: &random), count: often(2)))
        value.parts = (0..<Int.random(in: 0...3, using: &random)).map { Part(name: "\($0)", count: often($0)) }
        value.numbers = [often(0.5), 2]
        value.counts = often(["b": 2, "a": 3]) ?? [Self.text(using: &random): 1]
        value.names = often([1: "a", 10: "b", -2: "c"]) ?? [:]
        if Int.random(in: 0..<4, using: &random) == 0 {
            value.shape = often(.square(side: 3))
            value.any = ["a": [1, 2.5, nil, true, "x"]]
        }
        return value
    }

    /// Each control character and what else strings have to escape, or not.
    static func text(using random: inout SeededRandom) -> String {
        (0..<Int.random(in: 0...6, using: &random)).reduce(into: "") { text, _ in
            let scalar = UInt32.random(in: 0..<0x100, using: &random)
            let others: [Unicode.Scalar] = ["\u{2028}", "€", "😀", "\u{301}"]
            text.unicodeScalars.append(
                Bool.random(using: &random) ? Unicode.Scalar(scalar)! : others.randomElement(using: &random)!)
        }
    }
}
