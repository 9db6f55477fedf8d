/// A member of an update, which the sender either leaves out or sets.
///
/// An optional cannot tell a missing member from null. `Patch<String?>` can, and `Patch<String>` rejects null.
///
///     struct ProfileChanges: Codable {
///         var name: Patch<String> = .absent
///         var bio: Patch<String?> = .absent
///     }
///
/// Declare it as a property of a `Codable` type. Elsewhere, such as in a list, `absent` cannot be encoded.
public enum Patch<Value> {
    /// The member was left out, so the current value stays.
    case absent
    /// The member has this new value. For an optional `Value`, nil stands for null.
    case set(Value)

    /// The new value, or nil if the member is absent.
    public var value: Value? {
        switch self {
        case .absent: nil
        case .set(let value): .some(value)
        }
    }

    /// Assigns the new value to `target`, unless the member is absent.
    public func apply(to target: inout Value) {
        if case .set(let value) = self { target = value }
    }

    /// Returns a patch with the transformed value. An absent member stays absent.
    public func map<Other, Failure>(_ transform: (Value) throws(Failure) -> Other) throws(Failure) -> Patch<Other> {
        switch self {
        case .absent: .absent
        case .set(let value): .set(try transform(value))
        }
    }
}

extension Patch: Sendable where Value: Sendable {}
extension Patch: Equatable where Value: Equatable {}
extension Patch: Hashable where Value: Hashable {}

extension Patch: Decodable where Value: Decodable {
    public init(from decoder: any Decoder) throws {
        self = .set(try decoder.singleValueContainer().decode(Value.self))
    }
}

extension Patch: Encodable where Value: Encodable {
    /// - Throws: `EncodingError` for `absent`, because only the enclosing type can leave a member out.
    public func encode(to encoder: any Encoder) throws {
        guard case .set(let value) = self else {
            let reason: String = "an absent Patch can only be encoded as a property that is declared as a Patch"
            throw EncodingError.invalidValue(self, .init(codingPath: encoder.codingPath, debugDescription: reason))
        }
        var container: any SingleValueEncodingContainer = encoder.singleValueContainer()
        try container.encode(value)
    }
}

// Synthesized conformances choose these overloads over the generic methods, so they apply with every coder.

extension KeyedDecodingContainer {
    /// Decodes a member of an update, which is `absent` if the key is missing.
    public func decode<Value: Decodable>(_ type: Patch<Value>.Type, forKey key: Key) throws -> Patch<Value> {
        contains(key) ? try decodeRequired(type, forKey: key) : .absent
    }

    private func decodeRequired<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        try decode(type, forKey: key)
    }
}

extension KeyedEncodingContainer {
    /// Encodes a member of an update, or nothing if it is `absent`.
    public mutating func encode<Value: Encodable>(_ patch: Patch<Value>, forKey key: Key) throws {
        if case .set(let value) = patch { try encode(value, forKey: key) }
    }
}
