extension GobWriter: Encoder {
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(GobWritableFields(writer: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer { ThrowingContainer(encoder: self) }
    func singleValueContainer() -> any SingleValueEncodingContainer { GobWritableSingleValue(writer: self) }
}

private struct GobWritableFields<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: GobWriter
    var codingPath: [any CodingKey] { [] }

    /// Gob represents nil by omitting the field.
    func encodeNil(forKey key: Key) {}

    func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
        try writer.field(key.stringValue) { try writer.write(value, $0) }
    }

    @inline(__always)
    private func scalar(_ value: some GobScalar, _ key: Key) throws {
        try writer.field(key.stringValue) { try value.write(writer, writer.plan.nodes[$0].kind) }
    }

    func encode(_ value: Bool, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: String, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Double, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Float, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Int, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Int8, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Int16, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Int32, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: Int64, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: UInt, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: UInt8, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: UInt16, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: UInt32, forKey key: Key) throws { try scalar(value, key) }
    func encode(_ value: UInt64, forKey key: Key) throws { try scalar(value, key) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy keyType: Nested.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Nested> { ThrowingContainer(encoder: writer).nestedContainer(keyedBy: keyType) }
    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer { ThrowingContainer(encoder: writer) }
    /// A superclass's fields are flattened into those of the subclass.
    func superEncoder() -> any Encoder { writer }
    func superEncoder(forKey key: Key) -> any Encoder { writer }
}

private struct GobWritableSingleValue: SingleValueEncodingContainer {
    let writer: GobWriter
    var codingPath: [any CodingKey] { [] }

    func encodeNil() throws { throw writer.error(0, "gob has no null, so only an optional field can be nil") }
    func encode<Value: Encodable>(_ value: Value) throws { try writer.single(value) }
}
