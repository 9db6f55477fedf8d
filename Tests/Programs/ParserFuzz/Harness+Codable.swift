#if DEBUG
    import ApusJSON
    @testable import ApusRPC
    import Foundation
    import NIOCore

    /// A message with the kinds of value that calls may have.
    private struct Order: Codable, Equatable {
        enum State: String, Codable, CaseIterable { case open, paid }

        /// The values that every format keeps exactly.
        struct Item: Codable, Equatable {
            var id: Int = -300
            var name: String = "t\u{E9}a \"1\"\n"
            var isGift: Bool = true
            var sizes: [Int32] = [1, -70_000]
            var stock: [String: UInt8] = ["a": 1, "b": 200]
            var parts: [Item] = []
        }

        var item: Item = Item()
        var state: State?
        var price: Double?
        var weight: Float?
        var serial: UInt64?
        var amount: Decimal?
        var time: Date?
        var key: UUID?
        var link: URL?
        var image: Data?

        static let samples: [Order] = [
            Order(item: Item(parts: [Item(parts: [Item()])])),
            Order(state: .paid, price: 1.5e-7, weight: 2.5, serial: .max, amount: 12.25),
            Order(
                time: Date(timeIntervalSince1970: 1e9), key: UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F"),
                link: URL(string: "https://example.test/a?b"), image: Data([1, 2, 255])),
        ]
    }

    extension Harness {
        /// Our readers and our writer must agree with Foundation's.
        static let json = Harness(
            name: "json", regressions: utf8(["{\"\u{E9}\":1,\"e\u{301}\":2}", #"{"K":1,"\u212A":2}"#, "[\0]\0"])
        ) {
            try Order.samples.map { try JSONCoding.encode($0) }
                + utf8([#" [null, true, -0.5E+3, "\ud83d\ude00\u00e9\/", {"a": {}}] "#, "\u{FEFF}1"])
        } run: { input in
            _ = try? JSONCoding.decode(Order.self, fromGo: input, zeros: GobReader.self)
            if let order = try? JSONCoding.decode(Order.self, from: input, strictly: true) {
                precondition(order == surely { try JSONCoding.decode(Order.self, from: input) })
            }
            let text: [UInt8] = try JSONCoding.checked(input)
            let value: JSONValue = try JSONCoding.decode(JSONValue.self, from: input)
            precondition(value == surely { try JSONDecoder().decode(JSONValue.self, from: Data(text)) })
            precondition(surely { try JSONCoding.encodeQuickly(value) == JSONCoding.encode(value) })
            check(JSONFragment(accepted: text[...]), equals: value)
        }

        private static func check(_ fragment: JSONFragment, equals value: JSONValue?) {
            switch value {
            case .array(let values):
                precondition(fragment.elements.count == values.count)
                for (element, value) in zip(fragment.elements, values) { check(element, equals: value) }
            case .object(let values):
                precondition(fragment.members.count == values.count)
                for member in fragment.members { check(member.value, equals: values[member.name]) }
            default: precondition(value != nil && fragment.string == value?.stringValue)
            }
        }

        static let gob = Harness(name: "gob") {
            let anything: [GoInterface] = [GoInterface(1), GoInterface(nil), GoInterface(["a"]), GoInterface(0.5)]
            return try Order.samples.map { try stream(of: $0) } + [stream(of: anything)]
        } run: { input in
            var values: [GobValue] = []
            try readSplit(input) { (chunks: [ByteBuffer], messages: inout [ByteBuffer]) in
                values = try gobValues(in: chunks)
                messages = values.map(\.bytes)
            }
            for value in values {
                _ = try? NetRPCHeader(value)
                if (try? value.decode([GoInterface].self)) != nil { continue }
                let order: Order = try value.decode()
                let encoded = ByteBuffer(bytes: try stream(of: order))
                precondition(order.item == surely { try gobValues(in: [encoded])[0].decode(Order.self).item })
            }
        }

        private static func stream(of value: some Encodable) throws -> [UInt8] {
            var output = GobOutput()
            return try written { output.append(ByteBuffer(bytes: try GobWriter.encode(value)), to: &$0) }
        }

        private static func gobValues(in chunks: [ByteBuffer]) throws -> [GobValue] {
            var (input, values) = (GobInput(maxBytes: 1 << 20), [GobValue]())
            for chunk in chunks {
                input.append(chunk)
                while let value = try input.next() { values.append(value) }
            }
            return values
        }

        static let protobuf = Harness(name: "protobuf") {
            try Order.samples.map { Array(try MessageCoding(Order.self).encode($0).readableBytesView) }
        } run: { input in
            let coding = try MessageCoding(Order.self)
            let order: Order = try coding.decode(Order.self, from: ByteBuffer(bytes: input))
            let encoded: ByteBuffer = try coding.encode(order)
            precondition(order.item == surely { try coding.decode(Order.self, from: encoded).item })
        }
    }
#endif
