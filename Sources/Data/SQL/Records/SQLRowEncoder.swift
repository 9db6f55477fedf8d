import Foundation

/// Turns the properties of a value into bound values, in the form that `SQLRowDecoder` reads.
///
/// A further encoder finds out whether a property is a single value, such as an optional, or needs JSON.
final class SQLRowEncoder: Encoder {
    struct Property {
        let name: String
        let value: SQLQuery
    }

    private enum Shape {
        case single(SQLQuery)
        case keyed
        case unkeyed
    }

    /// Whether it encodes the row, and not one of its properties.
    private let isRow: Bool
    /// Nil if the value has encoded nothing.
    private var shape: Shape?
    private var properties: [Property] = []
    private var hasNestedContainer: Bool = false
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    private init(isRow: Bool) { self.isRow = isRow }

    /// - Throws: `misuse` if `row` has no properties by name, or the error of its `encode(to:)`.
    static func properties(of row: some Encodable) throws -> [Property] {
        let encoder = SQLRowEncoder(isRow: true)
        try row.encode(to: encoder)
        guard case .keyed = encoder.shape ?? .keyed else {
            throw SQLError(.misuse, "a \(type(of: row)) is no row; pass one struct whose properties are the columns")
        }
        guard !encoder.hasNestedContainer else {
            throw SQLError(.misuse, "a nested value in a row needs an Encodable type of its own")
        }
        return encoder.properties
    }

    func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        shape = .keyed
        return KeyedEncodingContainer(Columns(encoder: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        shape = .unkeyed
        return IgnoredElements()
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { SingleValue(encoder: self) }

    /// Binds a value as an interpolation would, or else as JSON. Returns nil if it encodes nothing.
    private static func bind<Value: Encodable>(_ value: Value) throws -> SQLQuery? {
        if let optional = value as? any OptionalProperty { return try optional.bound() }
        if let own = value as? any SQLBindable { return bind(own: own) }
        if let known = value as? any SQLFoundationValue { return bind(known: known) }
        if let number = value as? Float { return "\(Double(number))" }
        if let url = value as? URL { return "\(url.absoluteString)" }
        if let raw = (value as? any RawRepresentable)?.rawValue as? any Encodable { return try bind(raw) }
        let encoder = SQLRowEncoder(isRow: false)
        try value.encode(to: encoder)
        switch encoder.shape {
        case nil: return nil
        case .single(let query): return query
        case .keyed, .unkeyed: return "\(json: value)"
        }
    }

    private static func bind(own value: some SQLBindable) -> SQLQuery { "\(value)" }
    private static func bind(known value: some SQLFoundationValue) -> SQLQuery { "\(value)" }

    fileprivate static func bind<Wrapped: Encodable>(optional value: Wrapped?) throws -> SQLQuery? {
        if let value { return try bind(value) }
        var null = SQLQuery.StringInterpolation(literalCapacity: 0, interpolationCount: 1)
        null.bind(.null, as: Wrapped.self)
        return SQLQuery(stringInterpolation: null)
    }

    /// Returns an encoder whose output is ignored.
    private func nested() -> SQLRowEncoder {
        hasNestedContainer = true
        return SQLRowEncoder(isRow: false)
    }

    private struct Columns<Key: CodingKey>: KeyedEncodingContainerProtocol {
        let encoder: SQLRowEncoder
        var codingPath: [any CodingKey] { [] }

        func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
            guard encoder.isRow, let bound = try SQLRowEncoder.bind(value) else { return }
            encoder.properties.append(Property(name: key.stringValue, value: bound))
        }

        func encodeNil(forKey key: Key) throws { try encode(String?.none, forKey: key) }

        // The defaults of these methods leave out a nil, which would keep the old value of its column.
        func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) throws {
            try encode(value, forKey: key)
        }
        func encodeIfPresent(_ value: Bool?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: String?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Double?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Float?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int8?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int16?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int32?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int64?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt8?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt16?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt32?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt64?, forKey key: Key) throws { try encode(value, forKey: key) }

        func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey: Key) -> KeyedEncodingContainer<Nested> {
            encoder.nested().container(keyedBy: type)
        }
        func nestedUnkeyedContainer(forKey: Key) -> any UnkeyedEncodingContainer { encoder.nested().unkeyedContainer() }
        func superEncoder() -> any Encoder { encoder }
        func superEncoder(forKey: Key) -> any Encoder { encoder.nested() }
    }

    private struct SingleValue: SingleValueEncodingContainer {
        let encoder: SQLRowEncoder
        var codingPath: [any CodingKey] { [] }

        func encodeNil() throws { try encode(String?.none) }

        func encode<Value: Encodable>(_ value: Value) throws {
            encoder.shape = try SQLRowEncoder.bind(value).map(Shape.single)
        }
    }

    private struct IgnoredElements: UnkeyedEncodingContainer {
        var codingPath: [any CodingKey] { [] }
        var count: Int { 0 }

        func encodeNil() {}
        func encode<Value: Encodable>(_ value: Value) {}
        func nestedContainer<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
            superEncoder().container(keyedBy: type)
        }
        func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { self }
        func superEncoder() -> any Encoder { SQLRowEncoder(isRow: false) }
    }
}

private protocol OptionalProperty {
    func bound() throws -> SQLQuery?
}

extension Optional: OptionalProperty where Wrapped: Encodable {
    fileprivate func bound() throws -> SQLQuery? { try SQLRowEncoder.bind(optional: self) }
}
