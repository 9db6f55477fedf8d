import ApusJSON
import ApusPrimitives
import ApusText
import Foundation

/// An OTLP message in either encoding. Fields are looked up by number or JSON name; an absent one is nil or empty.
enum OTLPMessage {
    typealias Field = (number: Int, name: String)

    case protobuf(ArraySlice<UInt8>)
    case json([String: JSONValue])

    /// The maximum number of elements that are read from a list of fixed-size numbers.
    static let maxNumbers = 258

    private enum Value {
        case bits(UInt64)
        case block(ArraySlice<UInt8>)
        case json(JSONValue)
    }

    init(_ bytes: [UInt8], _ encoding: OTLPEncoding) throws {
        guard encoding == .json else {
            self = .protobuf(bytes[...])
            return
        }
        do {
            self = .json(try JSONCoding.decode([String: JSONValue].self, from: bytes))
        } catch let problem as Problem {
            throw OTLPError(problem.detail ?? "the body is not a JSON object")
        }
    }

    func each(_ field: Field, _ body: (OTLPMessage) throws -> Void) throws {
        try values(field) { value in
            switch value {
            case .block(let bytes): try body(.protobuf(bytes))
            case .json(.object(let members)): try body(.json(members))
            default: throw Self.wrong(field, "a message")
            }
        }
    }

    func message(_ field: Field) throws -> OTLPMessage? {
        var last: OTLPMessage?
        try each(field) { last = $0 }
        return last
    }

    func string(_ field: Field) throws -> String? {
        switch try last(field) {
        case nil: nil
        case .block(let bytes): CombiningMarks.bounded(String(decoding: bytes, as: UTF8.self))
        case .json(.string(let text)): CombiningMarks.bounded(text)
        default: throw Self.wrong(field, "a string")
        }
    }

    /// Reads an integer, an enum or a Boolean. A negative number is returned as its two's complement.
    func integer(_ field: Field) throws -> UInt64? { try last(field).map { try Self.integer($0, field) } }

    func double(_ field: Field) throws -> Double? { try last(field).map { try Self.double($0, field) } }

    /// Reads a time in nanoseconds; 0 if it is absent.
    func time(_ field: Field) throws -> Int64 { Int64(clamping: try integer(field) ?? 0) }

    func integers(_ field: Field) throws -> [UInt64] { try fixedValues(field).map { try Self.integer($0, field) } }

    func doubles(_ field: Field) throws -> [Double] { try fixedValues(field).map { try Self.double($0, field) } }

    /// Reads a list of `uint64`, which protobuf packs as varints. Returns at most `limit + 1` values.
    func varints(_ field: Field, limit: Int) throws -> [UInt64] {
        var all: [UInt64] = []
        try values(field) { value in
            guard all.count <= limit else { return }
            guard case .block(let bytes) = value else { return all.append(try Self.integer(value, field)) }
            do {
                try bytes.withUnsafeBytes { raw in
                    var scanner = ProtobufScanner(raw)
                    while all.count <= limit, let next = try scanner.nextPacked(wireType: 0, number: field.number) {
                        all.append(next.bits)
                    }
                }
            } catch {
                throw Self.wrong(field, "a list of whole numbers")
            }
        }
        return all
    }

    /// Reads a `sint32`, which protobuf has in zigzag encoding. Returns 0 when it is absent.
    func signed(_ field: Field) throws -> Int {
        let bits: UInt64 = try integer(field) ?? 0
        guard case .protobuf = self else { return Int(Int32(truncatingIfNeeded: bits)) }
        return Int(Int32(truncatingIfNeeded: (bits >> 1) ^ (0 &- (bits & 1))))
    }

    /// Reads `bytes` as Base64, which is how JSON has them.
    func base64(_ field: Field) throws -> String? {
        guard case .block(let bytes) = try last(field) else { return try string(field) }
        return Data(bytes).base64EncodedString()
    }

    /// Reads an ID as `count` 64-bit words; JSON has it as hexadecimal digits. Returns nil for any other length.
    func id(_ field: Field, halves count: Int) throws -> [UInt64]? {
        switch try last(field) {
        case .block(let bytes) where bytes.count == 8 * count:
            var reader = ByteReader(bytes)
            return try (0..<count).map { _ in try reader.read(UInt64.self).byteSwapped }
        case .json(.string(let text)) where text.utf8.count == 16 * count:
            let halves = (0..<count).compactMap { UInt64(text.dropFirst(16 * $0).prefix(16), radix: 16) }
            return halves.count == count ? halves : nil
        default: return nil
        }
    }

    private func last(_ field: Field) throws -> Value? {
        var last: Value?
        try values(field) { last = $0 }
        return last
    }

    private func fixedValues(_ field: Field) throws -> [Value] {
        var all: [Value] = []
        try values(field) { value in
            guard all.count < Self.maxNumbers else { return }
            guard case .block(let bytes) = value else { return all.append(value) }
            guard bytes.count.isMultiple(of: 8) else { throw Self.wrong(field, "a list of 64-bit numbers") }
            try bytes.withUnsafeBytes { raw in
                var scanner = ProtobufScanner(raw)
                while all.count < Self.maxNumbers, let next = try scanner.nextPacked(wireType: 1, number: field.number)
                {
                    all.append(.bits(next.bits))
                }
            }
        }
        return all
    }

    private func values(_ field: Field, _ body: (Value) throws -> Void) throws {
        switch self {
        case .json(let members):
            switch members[field.name] {
            case nil, .null?: break
            case .array(let elements)?: for element in elements { try body(.json(element)) }
            case let value?: try body(.json(value))
            }
        case .protobuf(let bytes):
            do {
                try bytes.withUnsafeBytes { raw in
                    guard let base = raw.baseAddress else { return }
                    var scanner = ProtobufScanner(raw)
                    while let found = try scanner.next() {
                        guard found.number == field.number else { continue }
                        guard found.wireType != 3 else { throw Self.wrong(field, "a field, not a group") }
                        if found.wireType == 2 {
                            let end: Int = bytes.startIndex + (scanner.position - base)
                            try body(.block(bytes[(end - found.length)..<end]))
                        } else {
                            try body(.bits(found.bits))
                        }
                    }
                }
            } catch is ProtobufError {
                throw OTLPError("the body is not protobuf, or it is truncated")
            }
        }
    }

    private static func integer(_ value: Value, _ field: Field) throws -> UInt64 {
        switch value {
        case .bits(let bits): return bits
        case .json(.integer(let number)): return UInt64(bitPattern: number)
        case .json(.bool(let truth)): return truth ? 1 : 0
        case .json(.string(let text)):
            if let number = UInt64(text) ?? Int64(text).map(UInt64.init(bitPattern:)) { return number }
        default: break
        }
        throw wrong(field, "a whole number")
    }

    private static func double(_ value: Value, _ field: Field) throws -> Double {
        switch value {
        case .bits(let bits): return Double(bitPattern: bits)
        case .json(.integer(let number)): return Double(number)
        case .json(.number(let number)): return number
        case .json(.string(let text)): if let number = Double(text) { return number }
        default: break
        }
        throw wrong(field, "a number")
    }

    private static func wrong(_ field: Field, _ expected: String) -> OTLPError {
        OTLPError("\(field.name) must be \(expected)")
    }
}
