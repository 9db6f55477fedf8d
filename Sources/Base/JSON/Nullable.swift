/// An optional property that is always encoded, as null if it is nil. Swift would leave it out.
///
///     struct Profile: Codable {
///         let name: String
///         @Nullable var bio: String?
///     }
///
/// It is decoded like any optional, so both null and a missing member give nil.
@propertyWrapper
public struct Nullable<Wrapped> {
    /// The value of the property.
    public var wrappedValue: Wrapped?

    /// Creates the storage of a property with this value.
    public init(wrappedValue: Wrapped?) { self.wrappedValue = wrappedValue }
}

extension Nullable: Sendable where Wrapped: Sendable {}
extension Nullable: Equatable where Wrapped: Equatable {}
extension Nullable: Hashable where Wrapped: Hashable {}

extension Nullable: Decodable where Wrapped: Decodable {
    public init(from decoder: any Decoder) throws {
        let container: any SingleValueDecodingContainer = try decoder.singleValueContainer()
        wrappedValue = container.decodeNil() ? nil : try container.decode(Wrapped.self)
    }
}

extension Nullable: Encodable where Wrapped: Encodable {
    public func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}

// Synthesized conformances choose these overloads over the generic methods, so they apply with every coder.

extension KeyedDecodingContainer {
    /// Decodes a `@Nullable` property, which is nil if the key is missing.
    public func decode<Wrapped: Decodable>(_ type: Nullable<Wrapped>.Type, forKey key: Key) throws -> Nullable<Wrapped>
    {
        try decodeIfPresent(type, forKey: key) ?? Nullable(wrappedValue: nil)
    }
}

extension KeyedEncodingContainer {
    /// Encodes a `@Nullable` property. Formats without null, such as protobuf, leave nil out.
    public mutating func encode<Wrapped: Encodable>(_ nullable: Nullable<Wrapped>, forKey key: Key) throws {
        guard let value = nullable.wrappedValue else { return try encodeNil(forKey: key) }
        try encode(value, forKey: key)
    }
}
