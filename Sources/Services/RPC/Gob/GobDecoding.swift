extension GobReader: Decoder {
    /// Always empty. Instead, each container adds its key to a `DecodingError`'s path as the error propagates.
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let level = frames.count - 1
        guard frames[level].structure != nil || frames[level].type == 0 else {
            throw DecodingError.misfit([String: Never].self)
        }
        return KeyedDecodingContainer(GobFields(reader: self, level: level))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard case .list = try types.type(frames[frames.count - 1].type) else { throw DecodingError.misfit([Int].self) }
        throw DecodingError.invalid("a type that decodes a list by itself.")
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer {
        GobSingleValue(reader: self, level: frames.count - 1)
    }
}

private struct GobFields<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let reader: GobReader
    let level: Int

    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { [] }

    func contains(_ key: Key) -> Bool { (try? reader.find(key.stringValue, level)) != nil }

    /// Returns true if the field was omitted, or if it is a Go interface that holds nil (its type name is empty).
    func decodeNil(forKey key: Key) throws -> Bool {
        guard let id = try reader.find(key.stringValue, level) else { return true }
        guard id == GobTypes.interface else { return false }
        var cursor = reader.cursor
        return try cursor.uint() == 0
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        do {
            guard let id = try reader.find(key.stringValue, level) else { return try zero(type, key) }
            let value = try reader.value(type, of: id)
            reader.hasRead(level)
            return value
        } catch let error as DecodingError {
            throw error.within(key)
        }
    }

    private func zero<Value: Decodable>(_ type: Value.Type, _ key: Key) throws -> Value {
        do {
            return try reader.zero(type)
        } catch DecodingError.dataCorrupted {
            throw DecodingError.valueNotFound(type, .init(codingPath: [], debugDescription: "left out"))
        }
    }

    @inline(__always)
    private func scalar<Value: GobScalar>(_ key: Key) throws -> Value {
        do {
            guard let id = try reader.find(key.stringValue, level) else { return try Value.zero() }
            let value = try reader.scalar(Value.self, of: id)
            reader.hasRead(level)
            return value
        } catch let error as DecodingError {
            throw error.within(key)
        }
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

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        throw DecodingError.invalid("it is decoded by hand.").within(key)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        throw DecodingError.invalid("it is decoded by hand.").within(key)
    }

    /// A superclass's fields are flattened into those of the subclass.
    func superDecoder() throws -> any Decoder { reader }
    func superDecoder(forKey key: Key) throws -> any Decoder { reader }
}

private struct GobSingleValue: SingleValueDecodingContainer {
    let reader: GobReader
    let level: Int

    var codingPath: [any CodingKey] { [] }

    func decodeNil() -> Bool { reader.frames[level].type == 0 }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let frame = reader.frames[level]
        guard frame.type != 0 else { return try reader.zero(type) }
        reader.cursor.position = frame.start
        let value = try reader.value(type, of: frame.type)
        reader.frames[level].isDone = true
        reader.frames[level].next = reader.cursor.position
        return value
    }
}
