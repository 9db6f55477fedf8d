import ApusText
import Foundation

/// Decodes the values that need no `JSONReader`.
extension JSONTokens {
    /// Decodes a scalar, or returns the result of `otherwise` for a type that decodes itself.
    ///
    /// It does not return an optional, because generic code would look up the metadata of `Value?` for each value.
    ///
    /// - Parameter path: the path of the value, which precedes that of a scalar's error.
    @inline(__always)
    func scalar<Value: Decodable>(
        _ type: Value.Type, _ token: Int, at path: () -> [any CodingKey], otherwise: () throws -> Value
    ) throws -> Value {
        // Each call follows a comparison of the two types, which `as?` would repeat at several times the cost.
        func same<Same>(_ value: Same) -> Value { unsafeBitCast(value, to: Value.self) }
        do throws(DecodingError) {
            if isFromGo, isNull(token) { return try zero(type, otherwise: mismatch(type, token)) }
            if type == Int.self { return same(try integer(Int.self, token)) }
            if type == String.self { return same(try checkedString(token)) }
            if type == Bool.self { return same(try bool(token)) }
            if type == Double.self { return same(try number(Double.self, token)) }
            if type == Int64.self { return same(try integer(Int64.self, token)) }
            if type == Int32.self { return same(try integer(Int32.self, token)) }
            if type == UInt64.self { return same(try integer(UInt64.self, token)) }
            if type == UInt32.self { return same(try integer(UInt32.self, token)) }
            if type == UInt.self { return same(try integer(UInt.self, token)) }
            if type == UInt8.self { return same(try integer(UInt8.self, token)) }
            if type == UInt16.self { return same(try integer(UInt16.self, token)) }
            if type == Int8.self { return same(try integer(Int8.self, token)) }
            if type == Int16.self { return same(try integer(Int16.self, token)) }
            if type == Date.self { return same(try date(token)) }
            if type == Data.self { return same(try data(token)) }
            if type == Float.self { return same(try number(Float.self, token)) }
            if type == Decimal.self { return same(try decimal(token)) }
            if type == URL.self { return same(try url(token)) }
            if type == Int128.self { return same(try integer(Int128.self, token)) }
            if type == UInt128.self { return same(try integer(UInt128.self, token)) }
            if type == JSONValue.self { return same(try tree(token)) }
        } catch {
            let outer: [any CodingKey] = path()
            throw error.mappingPath { outer + $0 }
        }
        return try otherwise()
    }

    /// Returns the zero value that Go reads for a null or missing value, or throws `failure` if there is none.
    ///
    /// Inlined, its optional would cost its callers a look-up of metadata even if they did not get here.
    @inline(never)
    func zero<Value: Decodable>(
        _ type: Value.Type, otherwise failure: @autoclosure () -> DecodingError
    ) throws(DecodingError) -> Value {
        guard let zeros, let zero = try? zeros.zero(type) as Value else { throw failure() }
        return zero
    }

    /// Returns the error for a value of another kind than `type` needs.
    func mismatch(_ type: any Any.Type, _ token: Int) -> DecodingError {
        isNull(token) ? .valueNotFound(type, .init(codingPath: [], debugDescription: "null")) : .misfit(type)
    }

    private func checkedString(_ token: Int) throws(DecodingError) -> String {
        guard first(token) == UInt8(ascii: "\"") else { throw mismatch(String.self, token) }
        return string(token)
    }

    private func bool(_ token: Int) throws(DecodingError) -> Bool {
        switch first(token) {
        case UInt8(ascii: "t"): return true
        case UInt8(ascii: "f"): return false
        default: throw .misfit(Bool.self)
        }
    }

    private func date(_ token: Int) throws(DecodingError) -> Date {
        let text: String = try checkedString(token)
        guard let date = isStored ? JulianDates.date(from: text) : ISOTime(text)?.date else {
            throw .invalid("it must be a time that exists, in ISO 8601 with a zone, such as 2026-01-31T14:05:00Z.")
        }
        return date
    }

    private func data(_ token: Int) throws(DecodingError) -> Data {
        guard let data = Data(base64Encoded: try checkedString(token)) else { throw .invalid("it must be Base64.") }
        return data
    }

    private func url(_ token: Int) throws(DecodingError) -> URL {
        guard let url = URL(string: try checkedString(token)) else { throw .invalid("it must be a URL.") }
        return url
    }

    /// Builds the value directly, because `JSONValue.init(from:)` tries several types in turn.
    private func tree(_ token: Int) throws(DecodingError) -> JSONValue {
        switch Unicode.Scalar(first(token)) {
        case "n": return .null
        case "t": return .bool(true)
        case "f": return .bool(false)
        case "\"": return .string(string(token))
        case "[":
            var elements: [JSONValue] = []
            for element in children(of: token) {
                do { elements.append(try tree(element)) } catch { throw error.within(PathKey(elements.count)) }
            }
            return .array(elements)
        case "{":
            var members: [String: JSONValue] = [:]
            for name in names(of: token) {
                do { members[string(name)] = try tree(name + 1) } catch { throw error.within(PathKey(string(name))) }
            }
            return .object(members)
        default:
            if let value = Self.integer(Int64.self, spelled: source(token)) { return .integer(value) }
            return .number(try number(Double.self, token))
        }
    }

    // MARK: Numbers

    private static var outOfRange: DecodingError { .invalid("the number is out of range.") }

    private func source(_ token: Int) -> String {
        String(decoding: text[tokens[token].start..<tokens[token].end], as: UTF8.self)
    }

    private func isNumber(_ token: Int) -> Bool {
        first(token) == UInt8(ascii: "-") || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(first(token))
    }

    /// Also accepts a string, which is the form in a query, and which other senders use to keep all digits.
    private func decimal(_ token: Int) throws(DecodingError) -> Decimal {
        let isString: Bool = first(token) == UInt8(ascii: "\"")
        let source: String = isString ? string(token) : source(token)
        guard isString ? Self.isDecimal(source) : isNumber(token) else { throw mismatch(Decimal.self, token) }
        guard let value = Decimal(string: source), !value.isNaN else { throw Self.outOfRange }
        return value
    }

    /// Returns whether `text` is only a JSON number, and fits into the 38 digits of a `Decimal`.
    private static func isDecimal(_ text: String) -> Bool {
        guard text.utf8.count <= 38, let number = JSONFragment(checking: text) else { return false }
        return number.isNumber && number.bytes.count == text.utf8.count
    }

    private func integer<Value: FixedWidthInteger>(_ type: Value.Type, _ token: Int) throws(DecodingError) -> Value {
        guard isNumber(token) else { throw mismatch(type, token) }
        if let value = plainInteger(type, token) { return value }
        let source: String = source(token)
        if let value = Self.integer(type, spelled: source) { return value }
        if let number = Double(source), number.rounded() != number { throw .misfit(type) }
        throw Self.outOfRange
    }

    /// Reads a number that has only digits and fits into 64 bits, without making a string.
    @inline(__always)
    private func plainInteger<Value: FixedWidthInteger>(_ type: Value.Type, _ token: Int) -> Value? {
        let isNegative: Bool = first(token) == UInt8(ascii: "-")
        let digits: Range<Int> = tokens[token].start + (isNegative ? 1 : 0)..<tokens[token].end
        guard digits.count <= 20 else { return nil }
        var magnitude: UInt64 = 0
        for index in digits {
            let digit: UInt8 = text[index] &- UInt8(ascii: "0")
            let product = magnitude.multipliedReportingOverflow(by: 10)
            let sum = product.partialValue.addingReportingOverflow(UInt64(digit))
            guard digit < 10, !product.overflow, !sum.overflow else { return nil }
            magnitude = sum.partialValue
        }
        guard isNegative else { return Value(exactly: magnitude) }
        return magnitude > 1 << 63 ? nil : Value(exactly: Int64(truncatingIfNeeded: 0 &- magnitude))
    }

    /// Reads a whole number in any spelling, such as `2.0` or `1e3`, as `JSONDecoder` does.
    private static func integer<Value: FixedWidthInteger>(_ type: Value.Type, spelled source: String) -> Value? {
        if let value = Value(source) { return value }
        guard let number = Double(source), let value = Value(exactly: number) else { return nil }
        if number.magnitude < 0x1p53 { return value }
        // A larger `Double` has lost some of the digits.
        return Decimal(string: source).flatMap { Value($0.description.prefix { $0 != "." }) }
    }

    private func number<Value: BinaryFloatingPoint & LosslessStringConvertible>(
        _ type: Value.Type, _ token: Int
    ) throws(DecodingError) -> Value {
        guard isNumber(token) else { throw mismatch(type, token) }
        let source: String = source(token)
        guard let value = Value(source), value.isFinite, value != 0 || Self.isZero(source) else {
            throw Self.outOfRange
        }
        return value
    }

    /// Returns whether a number is zero, as opposed to too small for its type.
    private static func isZero(_ source: String) -> Bool {
        let significand = source.utf8.prefix { $0 | 0x20 != UInt8(ascii: "e") }
        return !significand.contains { (UInt8(ascii: "1")...UInt8(ascii: "9")).contains($0) }
    }
}
