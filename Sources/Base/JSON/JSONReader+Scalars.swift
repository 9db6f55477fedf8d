import ApusText
import Foundation

/// Decodes scalars as `JSONCoding.decoder()` does.
extension JSONReader.Document {
    func first(_ token: Int) -> UInt8 { text[tokens[token].start] }

    func isNull(_ token: Int) -> Bool { first(token) == UInt8(ascii: "n") }

    func isName(_ token: Int, _ name: UnsafeBufferPointer<UInt8>) -> Bool {
        let found = tokens[token]
        if found.isEscaped { return string(token).utf8.elementsEqual(name) }
        let start = found.start + 1
        guard found.end - 1 - start == name.count else { return false }
        for index in 0..<name.count where text[start + index] != name[index] { return false }
        return true
    }

    /// Compares names ignoring ASCII case. It assumes that Go's field names are ASCII without escapes.
    func isNameInAnyCase(_ token: Int, _ name: UnsafeBufferPointer<UInt8>) -> Bool {
        let found = text[tokens[token].start + 1..<tokens[token].end - 1]
        return found.count == name.count && zip(found, name).allSatisfy { Self.lowered($0) == Self.lowered($1) }
    }

    private static func lowered(_ byte: UInt8) -> UInt8 {
        (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
    }

    func string(_ token: Int) -> String {
        let token = tokens[token]
        return text.withUnsafeBufferPointer { text in
            let content = UnsafeBufferPointer(rebasing: text[token.start + 1..<token.end - 1])
            return token.isEscaped
                ? String(decoding: JSONString.content(content), as: UTF8.self)
                : String(decoding: content, as: UTF8.self)
        }
    }

    /// - Returns: nil for a type that decodes itself.
    @inline(__always)
    func scalar<Value>(_ type: Value.Type, _ token: Int) throws -> Value? {
        if type == Int.self { return try integer(Int.self, token) as? Value }
        if type == String.self { return try checkedString(token) as? Value }
        if type == Bool.self { return try bool(token) as? Value }
        if type == Double.self { return try number(Double.self, token) as? Value }
        if type == Int64.self { return try integer(Int64.self, token) as? Value }
        if type == Int32.self { return try integer(Int32.self, token) as? Value }
        if type == UInt64.self { return try integer(UInt64.self, token) as? Value }
        if type == UInt32.self { return try integer(UInt32.self, token) as? Value }
        if type == UInt.self { return try integer(UInt.self, token) as? Value }
        if type == UInt8.self { return try integer(UInt8.self, token) as? Value }
        if type == UInt16.self { return try integer(UInt16.self, token) as? Value }
        if type == Int8.self { return try integer(Int8.self, token) as? Value }
        if type == Int16.self { return try integer(Int16.self, token) as? Value }
        if type == Date.self { return try date(token) as? Value }
        if type == Data.self {
            guard let data = Data(base64Encoded: try checkedString(token)) else { throw unusual() }
            return data as? Value
        }
        if type == Float.self { return try number(Float.self, token) as? Value }
        if type == Decimal.self { return try decimal(token) as? Value }
        if type == URL.self {
            guard let url = URL(string: try checkedString(token)) else { throw unusual() }
            return url as? Value
        }
        if type == Int128.self || type == UInt128.self {
            throw unusual()
        }
        return nil
    }

    private func checkedString(_ token: Int) throws -> String {
        guard first(token) == UInt8(ascii: "\"") else { throw misfit(String.self) }
        return string(token)
    }

    private func bool(_ token: Int) throws -> Bool {
        switch first(token) {
        case UInt8(ascii: "t"): true
        case UInt8(ascii: "f"): false
        default: throw misfit(Bool.self)
        }
    }

    private func date(_ token: Int) throws -> Date {
        let text: String = try checkedString(token)
        guard let date = isStored ? JulianDates.date(from: text) : ISOTime(text)?.date else {
            throw unusual(JSONCoding.dateRule)
        }
        return date
    }

    /// Also accepts a string, which is the form in a query, and which other senders use to keep all digits.
    private func decimal(_ token: Int) throws -> Decimal {
        let source = isNumber(token) ? source(token) : try checkedString(token)
        // A decimal has 38 digits.
        guard source.utf8.count <= 38, let number = JSONFragment(checking: source), number.isNumber,
            number.bytes.count == source.utf8.count,
            let value = Decimal(string: source), !value.isNaN
        else { throw unusual() }
        return value
    }

    private func source(_ token: Int) -> String {
        String(decoding: text[tokens[token].start..<tokens[token].end], as: UTF8.self)
    }

    private func isNumber(_ token: Int) -> Bool {
        first(token) == UInt8(ascii: "-") || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(first(token))
    }

    private func integer<Value: FixedWidthInteger>(_ type: Value.Type, _ token: Int) throws -> Value {
        guard isNumber(token) else { throw misfit(type) }
        let (start, end) = (tokens[token].start, tokens[token].end)
        let isNegative = text[start] == UInt8(ascii: "-")
        // `UInt64.max` has twenty digits.
        guard end - start <= 20 else { throw unusual(Self.isOutOfRange) }
        var (magnitude, isTooLarge) = (UInt64(0), false)
        for index in (isNegative ? start + 1 : start)..<end {
            let digit = text[index] &- UInt8(ascii: "0")
            guard digit < 10 else { throw unusual("it must be a whole number.") }
            let (product, overflows) = magnitude.multipliedReportingOverflow(by: 10)
            let (sum, carries) = product.addingReportingOverflow(UInt64(digit))
            (magnitude, isTooLarge) = (sum, isTooLarge || overflows || carries)
        }
        if isNegative && magnitude > 1 << 63 { isTooLarge = true }
        guard !isTooLarge else { throw unusual(Self.isOutOfRange) }
        let value =
            isNegative ? Value(exactly: Int64(truncatingIfNeeded: 0 &- magnitude)) : Value(exactly: magnitude)
        guard let value else { throw unusual(Self.isOutOfRange) }
        return value
    }

    private static let isOutOfRange = "the number is out of range."

    private func number<Value: BinaryFloatingPoint & LosslessStringConvertible>(
        _ type: Value.Type, _ token: Int
    ) throws -> Value {
        guard isNumber(token) else { throw misfit(type) }
        let source = source(token)
        // Leaves overflow and underflow to `JSONDecoder`.
        guard let value = Value(source), value.isFinite,
            value != 0
                || source.utf8.allSatisfy({ [UInt8(ascii: "-"), UInt8(ascii: "0"), UInt8(ascii: ".")].contains($0) })
        else { throw unusual(Self.isOutOfRange) }
        return value
    }
}
