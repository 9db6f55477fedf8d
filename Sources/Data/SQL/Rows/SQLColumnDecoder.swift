import ApusText
import Foundation

/// Converts the value of one column. Its errors may quote the value, so `SQLRow` replaces them.
struct SQLColumnDecoder: Decoder, SingleValueDecodingContainer {
    struct Mismatch: Error {}
    struct Inexact: Error {}

    let value: SQLValue
    var origin: SQLNumberOrigin = .stored(scale: nil)
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    /// Whether the program has left these types without a conformance of its own. The look-up costs more than the conversion.
    private static let convertsDates: Bool = !(Date.self is any SQLDecodable.Type)
    private static let convertsUUIDs: Bool = !(UUID.self is any SQLDecodable.Type)

    /// Returns whether a type that may have a keyed `init(from:)` is nevertheless stored in one column.
    static func isScalar(_ type: Any.Type) -> Bool {
        type is any SQLDecodable.Type || type is any RawRepresentable.Type || type == Decimal.self || type == URL.self
    }

    func container<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> { throw Mismatch() }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Mismatch() }
    func singleValueContainer() -> any SingleValueDecodingContainer { self }
    func decodeNil() -> Bool { value == .null }

    func decode<T: Decodable>(_ type: T.Type) throws -> T {
        if type == Date.self, Self.convertsDates {
            guard case .text(let text) = value, let time = ISOTime(text, syntax: .relaxed) else { throw Mismatch() }
            return unsafeBitCast(time.date, to: type)
        }
        if type == UUID.self, Self.convertsUUIDs {
            guard case .text(let text) = value, let id = UUID(uuidString: text) else { throw Mismatch() }
            return unsafeBitCast(id, to: type)
        }
        return try decodeByCasting(type)
    }

    /// Inlined, it would cost each date and UUID a look-up of the metadata of `T?`.
    @inline(never)
    private func decodeByCasting<T: Decodable>(_ type: T.Type) throws -> T {
        func typed(_ result: Any?) throws -> T {
            guard let result, let result = result as? T else { throw Mismatch() }
            return result
        }
        // Such a number is text if it comes straight from its column, but not after a `UNION`, as in a page.
        if type == String.self, case .exact(let digits) = origin { return try typed(digits) }
        if let own = type as? any SQLDecodable.Type { return try typed(own.decode(value)) }
        switch value {
        case .blob(let bytes) where type == Data.self: return try typed(Data(bytes))
        case .integer(let number) where type == Decimal.self: return try typed(Decimal(number))
        case .real(let real) where type == Decimal.self:
            guard let number = origin.decimal(of: real) else { throw Inexact() }
            return try typed(number)
        case .text(let text) where type == Decimal.self: return try typed(SQLNumberOrigin.decimal(text))
        case .text(let text) where type == URL.self: return try typed(URL(string: text))
        case _ where type == Float.self: return try typed(Double.decode(value).map { Float($0) })
        // Swift codes a struct around a `UUID` with a key, but it is bound as its raw value.
        case _ where type is any RawRepresentable.Type:
            var row = SQLRow(columns: ["rawValue"], values: [value])
            row.origins = [origin]
            return try (try? T(from: self)) ?? T(from: SQLRowDecoder(row: row))
        case .text(let text) where ["{", "["].contains(text.first(where: { !$0.isWhitespace })):
            do { return try Self.json.decode(type, from: Data(text.utf8)) } catch { return try T(from: self) }
        default: return try T(from: self)
        }
    }

    private static let json: JSONDecoder = {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .custom { try Self(value: .text(String(from: $0))).decode(Date.self) }
        return decoder
    }()
}
