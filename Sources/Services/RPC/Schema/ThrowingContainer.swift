/// An encoding container that throws on every write. The gob and protobuf encoders return it when `encode(to:)` asks
/// for an unkeyed or nested container, because no schema can be inferred for those.
struct ThrowingContainer: UnkeyedEncodingContainer {
    let encoder: any Encoder
    var codingPath: [any CodingKey] { [] }
    var count: Int { 0 }

    private static func error(_ value: Any) -> EncodingError {
        .invalidValue(
            value, .init(codingPath: [], debugDescription: "it is encoded by hand; give it a type of its own"))
    }

    func encodeNil() throws { throw Self.error("nil") }
    func encode<Value: Encodable>(_ value: Value) throws { throw Self.error(value) }
    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(Fields(base: self))
    }
    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { self }
    func superEncoder() -> any Encoder { encoder }

    private struct Fields<Key: CodingKey>: KeyedEncodingContainerProtocol {
        let base: ThrowingContainer
        var codingPath: [any CodingKey] { [] }

        func encodeNil(forKey key: Key) throws { try base.encodeNil() }
        func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws { try base.encode(value) }
        func nestedContainer<Nested: CodingKey>(
            keyedBy type: Nested.Type, forKey key: Key
        ) -> KeyedEncodingContainer<Nested> { base.nestedContainer(keyedBy: type) }
        func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer { base }
        func superEncoder() -> any Encoder { base.encoder }
        func superEncoder(forKey key: Key) -> any Encoder { base.encoder }
    }
}
