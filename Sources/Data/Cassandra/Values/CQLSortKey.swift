import NIOCore

/// Bytes whose unsigned order is the order in which Cassandra sorts a value in a set, or as the key of a map.
///
/// Source: the comparators in `org.apache.cassandra.db.marshal`. No key is a prefix of another, so those of parts concatenate.
struct CQLSortKey: Comparable {
    /// The limit on a decimal's unscaled value, whose conversion to digits takes quadratic time.
    static let maxDecimalBytes: Int = 1_024
    /// The markers before each part, in their order.
    private static let (end, null, empty, present): (UInt8, UInt8, UInt8, UInt8) = (0, 1, 2, 3)
    private static let vectorElements: KeyValuePairs<String, (type: CQLType, size: Int)> = [
        "FloatType": (.float, 4), "DoubleType": (.double, 8), "Int32Type": (.int, 4), "LongType": (.bigint, 8),
    ]

    private var bytes: [UInt8] = []

    /// - Parameter encoded: starts with a value and its length, as `CQLValue.write` produces them.
    init(_ encoded: ByteBuffer, as type: CQLType) throws(CassandraError) {
        var reader: CQLReader = CQLReader(encoded)
        try append(reader.bytes(), as: type)
    }

    static func < (left: Self, right: Self) -> Bool { left.bytes.lexicographicallyPrecedes(right.bytes) }

    private mutating func append(_ value: ByteBuffer?, as type: CQLType) throws(CassandraError) {
        guard let value, value.readableBytes > 0 else { return bytes.append(value == nil ? Self.null : Self.empty) }
        bytes.append(Self.present)
        var reader: CQLReader = CQLReader(value)
        switch type {
        case .ascii, .text, .blob, .inet, .boolean, .date, .time, .duration: appendTerminated(reader.rest())
        case .tinyint, .smallint, .int, .bigint, .counter, .timestamp: appendSigned(reader.rest())
        case .float: appendFloat(Double(Float(bitPattern: try reader.integer())))
        case .double: appendFloat(Double(bitPattern: try reader.integer()))
        case .varint:
            let number: [UInt8] = reader.rest()
            appendInteger(number[0] < 0x80 ? number.count : -number.count)
            bytes += number
        case .decimal:
            let scale: Int32 = try reader.integer()
            try appendDecimal(reader.rest(), scale: Int(scale))
        case .uuid, .timeuuid: appendUUID(reader.rest(), hasSignedTail: type == .timeuuid)
        case .list(let element), .set(let element): try appendElements(of: [element], from: &reader)
        case .map(let key, let value): try appendElements(of: [key, value], from: &reader)
        case .tuple(let types): for type in types { try append(reader.bytes(), as: type) }
        case .userType(_, let fields): for field in fields { try append(reader.bytes(), as: field.type) }
        case .custom(let name):
            let element: (type: CQLType, size: Int)? = Self.vectorElements.first {
                name.contains(".VectorType(org.apache.cassandra.db.marshal.\($0.key)")
            }?.value
            while let element, reader.remaining >= element.size {
                try append(reader.slice(element.size), as: element.type)
            }
            appendTerminated(reader.rest())
        }
    }

    private mutating func appendElements(of types: [CQLType], from reader: inout CQLReader) throws(CassandraError) {
        for _ in 0..<(try reader.count(ofAtLeast: 4)) {
            for type in types { try append(reader.bytes(), as: type) }
        }
        bytes.append(Self.end)
    }

    private mutating func appendTerminated(_ content: [UInt8]) {
        for byte in content {
            bytes.append(byte)
            if byte == 0 { bytes.append(0xFF) }
        }
        bytes += [0, 0]
    }

    private mutating func appendSigned(_ number: [UInt8]) {
        bytes.append(number[0] ^ 0x80)
        bytes += number.dropFirst()
    }

    private mutating func appendInteger(_ number: Int) {
        appendSigned(withUnsafeBytes(of: number.bigEndian) { Array($0) })
    }

    /// As in Java, -0 is less than 0, and every NaN is the same value above infinity.
    private mutating func appendFloat(_ number: Double) {
        let bits: Int = Int(Int64(bitPattern: (number.isNaN ? .nan : number).bitPattern))
        appendInteger(bits < 0 ? bits ^ .max : bits)
    }

    /// UUIDs sort by version, those of version 1 then by time. A `timeuuid` compares its last eight bytes as signed numbers.
    private mutating func appendUUID(_ id: [UInt8], hasSignedTail: Bool) {
        let version: UInt8 = id[6] >> 4
        bytes.append(version)
        bytes += version == 1 ? [6, 7, 4, 5, 0, 1, 2, 3].map { id[$0] } : Array(id[..<8])
        bytes += id[8...].map { hasSignedTail ? $0 ^ 0x80 : $0 }
    }

    /// Decimals sort by value, so 1.0 and 1.00 are the same element.
    private mutating func appendDecimal(_ unscaled: [UInt8], scale: Int) throws(CassandraError) {
        guard unscaled.count <= Self.maxDecimalBytes else {
            throw CassandraError(.invalid, "a decimal in a set or a key has more than \(Self.maxDecimalBytes) bytes")
        }
        let isNegative: Bool = unscaled[0] >= 0x80
        // The digits of the magnitude, with the least significant first. Two's complement negates by inverting and adding one.
        var digits: [UInt8] = []
        for (index, byte) in unscaled.enumerated() {
            var carry: Int = isNegative ? Int(~byte) + (index == unscaled.count - 1 ? 1 : 0) : Int(byte)
            var position: Int = 0
            while position < digits.count || carry > 0 {
                if position == digits.count { digits.append(0) }
                carry += Int(digits[position]) * 256
                digits[position] = UInt8(carry % 10)
                carry /= 10
                position += 1
            }
        }
        bytes.append(digits.isEmpty ? 1 : isNegative ? 0 : 2)
        guard !digits.isEmpty else { return }
        appendInteger((digits.count - scale) * (isNegative ? -1 : 1))
        let significant: [UInt8] = digits.drop { $0 == 0 }.reversed().map { $0 + 1 } + [Self.end]
        bytes += significant.map { isNegative ? ~$0 : $0 }
    }
}
