import ApusText
import Foundation

/// Encodes scalars as `JSONCoding.encode` does.
extension JSONWriter.Output {
    func writeNull() { text.append(text: "null") }

    /// - Returns: false for a type that encodes itself.
    @inline(__always)
    func writeScalar<Value: Encodable>(_ value: Value) throws -> Bool {
        let type = Value.self
        // Each call follows a comparison of the two types, which `as!` would repeat at several times the cost.
        func same<Same>(as type: Same.Type) -> Same { unsafeBitCast(value, to: type) }
        if type == Int.self {
            write(same(as: Int.self))
        } else if type == String.self {
            write(same(as: String.self))
        } else if type == Bool.self {
            write(same(as: Bool.self))
        } else if type == Double.self {
            try write(same(as: Double.self))
        } else if type == Int64.self {
            write(same(as: Int64.self))
        } else if type == Int32.self {
            write(same(as: Int32.self))
        } else if type == UInt64.self {
            write(same(as: UInt64.self))
        } else if type == UInt32.self {
            write(same(as: UInt32.self))
        } else if type == UInt.self {
            write(same(as: UInt.self))
        } else if type == UInt8.self {
            write(same(as: UInt8.self))
        } else if type == UInt16.self {
            write(same(as: UInt16.self))
        } else if type == Int8.self {
            write(same(as: Int8.self))
        } else if type == Int16.self {
            write(same(as: Int16.self))
        } else if type == Date.self {
            guard let time = ISOTime(same(as: Date.self), precision: dates) else { throw unusual() }
            text.append(UInt8(ascii: "\""))
            text.append(maxCount: ISOTime.maxTextBytes, time.write)
            text.append(UInt8(ascii: "\""))
        } else if type == UUID.self {
            write(same(as: UUID.self).uuidString.lowercased())
        } else if type == Data.self {
            write(same(as: Data.self).base64EncodedString())
        } else if type == Float.self {
            try write(same(as: Float.self))
        } else if type == Decimal.self {
            guard !same(as: Decimal.self).isNaN else { throw unusual() }
            text.append(text: same(as: Decimal.self).description)
        } else if type == URL.self {
            write(same(as: URL.self).absoluteString)
        } else if type == Int128.self
            || type == UInt128.self
        {
            throw unusual()
        } else {
            return false
        }
        return true
    }

    func write<Value: FixedWidthInteger>(_ value: Value) {
        var magnitude = UInt64(value.magnitude)
        if value < 0 { text.append(UInt8(ascii: "-")) }
        text.append(maxCount: 20) { room in
            var count: Int = 0
            repeat {
                room[count] = UInt8(ascii: "0") + UInt8(magnitude % 10)
                count += 1
                magnitude /= 10
            } while magnitude > 0
            for index in 0..<count / 2 { room.swapAt(index, count - 1 - index) }
            return count
        }
    }

    func write(_ value: Bool) { text.append(text: value ? "true" : "false") }

    func write(_ value: some BinaryFloatingPoint & CustomStringConvertible) throws {
        guard value.isFinite else { throw unusual() }
        var digits: String = value.description
        digits.withUTF8 { digits in
            let isWhole: Bool = digits.last == UInt8(ascii: "0") && digits[digits.count - 2] == UInt8(ascii: ".")
            text.append(contentsOf: isWhole ? digits.extracting(..<(digits.count - 2)) : digits)
        }
    }

    /// - Throws: for a name that needs escapes, or that is not ASCII and so would sort differently.
    func writeName(_ name: String) throws {
        var name = name
        try name.withUTF8 { name in
            for byte in name
            where byte < 0x20 || byte >= 0x7F || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
                throw unusual()
            }
            text.append(contentsOf: name)
        }
    }

    func write(_ string: String) {
        var string = string
        text.append(UInt8(ascii: "\""))
        string.withUTF8 { bytes in
            var start = 0
            for index in 0..<bytes.count {
                let byte = bytes[index]
                guard byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") else { continue }
                text.append(contentsOf: bytes.extracting(start..<index))
                start = index + 1
                escape(byte)
            }
            text.append(contentsOf: bytes.extracting(start...))
        }
        text.append(UInt8(ascii: "\""))
    }

    private func escape(_ byte: UInt8) {
        text.append(UInt8(ascii: "\\"))
        switch byte {
        case 0x08: text.append(UInt8(ascii: "b"))
        case 0x09: text.append(UInt8(ascii: "t"))
        case 0x0A: text.append(UInt8(ascii: "n"))
        case 0x0C: text.append(UInt8(ascii: "f"))
        case 0x0D: text.append(UInt8(ascii: "r"))
        case 0x00..<0x20:
            text.append(text: "u00")
            for digit in [byte >> 4, byte & 15] {
                text.append(digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10)
            }
        default: text.append(byte)
        }
    }
}
