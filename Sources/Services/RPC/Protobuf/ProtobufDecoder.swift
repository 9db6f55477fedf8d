struct ProtobufDecoder: Decoder {
    let reader: ProtobufReader
    let field: ProtobufField.Pointer
    /// The position, on the reader's stack, of the value being decoded. If the value is a message, its fields start at
    /// `own + 1`.
    let own: Int

    /// Always empty. An error's path is built as the error propagates: each enclosing container adds its own key.
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard field.pointee.form == .message else { throw field.pointee.misfit(type) }
        return KeyedDecodingContainer(
            ProtobufFieldsReader(decoder: self, keyed: ProtobufKeyed(field.pointee.message!, type)))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        throw DecodingError.invalid("its type decodes a list by hand.")
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer { ProtobufSingleReader(decoder: self) }
}

private struct ProtobufFieldsReader<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let decoder: ProtobufDecoder
    let keyed: ProtobufKeyed

    var codingPath: [any CodingKey] { [] }

    var allKeys: [Key] {
        (0..<keyed.count).compactMap { index in
            slot(index).count > 0 ? Key(stringValue: keyed.fields[index].name) : nil
        }
    }

    @inline(__always)
    private func slot(_ index: Int) -> ProtobufSlot { decoder.reader.slot(decoder.own + 1 + index) }

    func contains(_ key: Key) -> Bool {
        let index = keyed.index(of: key)
        return index >= 0 && slot(index).count > 0
    }

    func decodeNil(forKey key: Key) throws -> Bool { !contains(key) }

    @inline(__always)
    private func fieldIndex(_ key: Key) throws -> Int {
        let index = keyed.index(of: key)
        if index >= 0 { return index }
        throw DecodingError.keyNotFound(key, .init(codingPath: [], debugDescription: "it is not in the schema"))
    }

    private func located(_ error: any Error, _ index: Int) -> any Error {
        (error as? DecodingError)?.within(PathKey(keyed.fields[index].name)) ?? error
    }

    @inline(__always)
    private func scalar<Value: ProtobufScalar>(_ key: Key) throws -> Value {
        let index = try fieldIndex(key)
        do { return try Value.read(slot(index), keyed.fields + index) } catch { throw located(error, index) }
    }

    @inline(__always)
    private func optional<Value: ProtobufScalar>(_ key: Key) throws -> Value? {
        let index = keyed.index(of: key)
        guard index >= 0, slot(index).count > 0 else { return nil }
        do { return try Value.read(slot(index), keyed.fields + index) } catch { throw located(error, index) }
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        let index = try fieldIndex(key)
        do {
            return try decoder.reader.value(type, keyed.fields + index, slot(index))
        } catch {
            throw located(error, index)
        }
    }

    func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
        try contains(key) ? decode(type, forKey: key) : nil
    }

    func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool { try scalar(key) }
    func decode(_ type: String.Type, forKey key: Key) throws -> String { try scalar(key) }
    func decode(_ type: Double.Type, forKey key: Key) throws -> Double { try scalar(key) }
    func decode(_ type: Float.Type, forKey key: Key) throws -> Float { try scalar(key) }
    func decode(_ type: Int.Type, forKey key: Key) throws -> Int { try scalar(key) }
    func decode(_ type: Int8.Type, forKey key: Key) throws -> Int8 { try scalar(key) }
    func decode(_ type: Int16.Type, forKey key: Key) throws -> Int16 { try scalar(key) }
    func decode(_ type: Int32.Type, forKey key: Key) throws -> Int32 { try scalar(key) }
    func decode(_ type: Int64.Type, forKey key: Key) throws -> Int64 { try scalar(key) }
    func decode(_ type: UInt.Type, forKey key: Key) throws -> UInt { try scalar(key) }
    func decode(_ type: UInt8.Type, forKey key: Key) throws -> UInt8 { try scalar(key) }
    func decode(_ type: UInt16.Type, forKey key: Key) throws -> UInt16 { try scalar(key) }
    func decode(_ type: UInt32.Type, forKey key: Key) throws -> UInt32 { try scalar(key) }
    func decode(_ type: UInt64.Type, forKey key: Key) throws -> UInt64 { try scalar(key) }

    func decodeIfPresent(_ type: Bool.Type, forKey key: Key) throws -> Bool? { try optional(key) }
    func decodeIfPresent(_ type: String.Type, forKey key: Key) throws -> String? { try optional(key) }
    func decodeIfPresent(_ type: Double.Type, forKey key: Key) throws -> Double? { try optional(key) }
    func decodeIfPresent(_ type: Float.Type, forKey key: Key) throws -> Float? { try optional(key) }
    func decodeIfPresent(_ type: Int.Type, forKey key: Key) throws -> Int? { try optional(key) }
    func decodeIfPresent(_ type: Int8.Type, forKey key: Key) throws -> Int8? { try optional(key) }
    func decodeIfPresent(_ type: Int16.Type, forKey key: Key) throws -> Int16? { try optional(key) }
    func decodeIfPresent(_ type: Int32.Type, forKey key: Key) throws -> Int32? { try optional(key) }
    func decodeIfPresent(_ type: Int64.Type, forKey key: Key) throws -> Int64? { try optional(key) }
    func decodeIfPresent(_ type: UInt.Type, forKey key: Key) throws -> UInt? { try optional(key) }
    func decodeIfPresent(_ type: UInt8.Type, forKey key: Key) throws -> UInt8? { try optional(key) }
    func decodeIfPresent(_ type: UInt16.Type, forKey key: Key) throws -> UInt16? { try optional(key) }
    func decodeIfPresent(_ type: UInt32.Type, forKey key: Key) throws -> UInt32? { try optional(key) }
    func decodeIfPresent(_ type: UInt64.Type, forKey key: Key) throws -> UInt64? { try optional(key) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        throw unsupported(key)
    }
    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer { throw unsupported(key) }
    /// A superclass's fields are flattened into the same message.
    func superDecoder() throws -> any Decoder { decoder }
    func superDecoder(forKey key: Key) throws -> any Decoder { decoder }

    private func unsupported(_ key: Key) -> DecodingError {
        .dataCorrupted(.init(codingPath: [key], debugDescription: "its type decodes it by hand."))
    }
}

private struct ProtobufSingleReader: SingleValueDecodingContainer {
    let decoder: ProtobufDecoder
    var codingPath: [any CodingKey] { [] }

    private var slot: ProtobufSlot { decoder.reader.slot(decoder.own) }

    func decodeNil() -> Bool { slot.count == 0 }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        // A wrapper type that uses a single-value container is encoded exactly like the value that it wraps. If that
        // value is a message, `decoder` has already scanned the message's fields, so reuse it.
        if decoder.field.pointee.form == .message { return try Value(from: decoder) }
        return try decoder.reader.value(type, decoder.field, slot)
    }

    @inline(__always)
    private func scalar<Value: ProtobufScalar>() throws -> Value { try Value.read(slot, decoder.field) }

    func decode(_ type: Bool.Type) throws -> Bool { try scalar() }
    func decode(_ type: String.Type) throws -> String { try scalar() }
    func decode(_ type: Double.Type) throws -> Double { try scalar() }
    func decode(_ type: Float.Type) throws -> Float { try scalar() }
    func decode(_ type: Int.Type) throws -> Int { try scalar() }
    func decode(_ type: Int8.Type) throws -> Int8 { try scalar() }
    func decode(_ type: Int16.Type) throws -> Int16 { try scalar() }
    func decode(_ type: Int32.Type) throws -> Int32 { try scalar() }
    func decode(_ type: Int64.Type) throws -> Int64 { try scalar() }
    func decode(_ type: UInt.Type) throws -> UInt { try scalar() }
    func decode(_ type: UInt8.Type) throws -> UInt8 { try scalar() }
    func decode(_ type: UInt16.Type) throws -> UInt16 { try scalar() }
    func decode(_ type: UInt32.Type) throws -> UInt32 { try scalar() }
    func decode(_ type: UInt64.Type) throws -> UInt64 { try scalar() }
}
