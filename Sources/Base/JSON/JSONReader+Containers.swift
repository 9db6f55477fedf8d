// The containers declare the methods for 128-bit integers, because the protocols' defaults for them always throw.

struct JSONMembers<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let reader: JSONReader

    var codingPath: [any CodingKey] { reader.codingPath }
    var allKeys: [Key] { reader.keys() }

    func contains(_ key: Key) -> Bool { reader.find(key) != nil }

    func decodeNil(forKey key: Key) throws -> Bool {
        guard let token = reader.find(key) else {
            guard reader.document.isFromGo else { throw missing(key) }
            return true
        }
        return reader.document.isNull(token)
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value { try read(type, key) }
    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 { try read(type, key) }
    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 { try read(type, key) }

    // The most frequent types skip the generic path, which is not specialized for them.

    func decode(_ type: String.Type, forKey key: Key) throws -> String { try read(type, key) }
    func decode(_ type: Int.Type, forKey key: Key) throws -> Int { try read(type, key) }
    func decode(_ type: Double.Type, forKey key: Key) throws -> Double { try read(type, key) }
    func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool { try read(type, key) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try nested(key, isStrict: false).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try nested(key, isStrict: reader.isStrict).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { try decoder(for: PathKey("super")) }
    func superDecoder(forKey key: Key) throws -> any Decoder { try decoder(for: key) }

    @inline(__always)
    private func read<Value: Decodable>(_ type: Value.Type, _ key: Key) throws -> Value {
        guard let token = reader.find(key) else { return try reader.document.zero(type, otherwise: missing(key)) }
        return try JSONReader.read(type, reader.document, token, in: reader, at: .key(key), isStrict: reader.isStrict)
    }

    private func nested(_ key: Key, isStrict: Bool) throws -> JSONReader {
        guard let token = reader.find(key) else { throw missing(key) }
        return JSONReader(reader.document, token, in: reader, at: .key(key), isStrict: isStrict)
    }

    /// Returns a decoder of `null` for a missing member, as `JSONDecoder` does.
    private func decoder(for key: some CodingKey) throws -> JSONReader {
        guard let token = reader.find(key) else {
            return JSONReader(try JSONTokens(Array("null".utf8)), 0, in: reader, at: .key(key), isStrict: false)
        }
        return JSONReader(reader.document, token, in: reader, at: .key(key), isStrict: false)
    }

    private func missing(_ key: Key) -> DecodingError {
        .keyNotFound(key, .init(codingPath: codingPath, debugDescription: "left out"))
    }
}

struct JSONElements: UnkeyedDecodingContainer {
    private let reader: JSONReader
    private var token: Int
    private(set) var currentIndex: Int = 0

    init(_ reader: JSONReader) {
        self.reader = reader
        token = reader.token + 1
    }

    var codingPath: [any CodingKey] { reader.codingPath }
    var isAtEnd: Bool { token >= reader.document.tokens[reader.token].next }
    var count: Int? { reader.elementCount }

    mutating func decodeNil() throws -> Bool {
        guard !isAtEnd else { throw missing(Never.self) }
        guard reader.document.isNull(token) else { return false }
        advance()
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try read(type) }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try read(type) }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try read(type) }

    mutating func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type
    ) throws -> KeyedDecodingContainer<Nested> {
        let container = try nested([String: Any].self, isStrict: false).container(keyedBy: type)
        advance()
        return container
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        let container = try nested([Any].self, isStrict: reader.isStrict).unkeyedContainer()
        advance()
        return container
    }

    mutating func superDecoder() throws -> any Decoder {
        let decoder: JSONReader = try nested((any Decoder).self, isStrict: false)
        advance()
        return decoder
    }

    @inline(__always)
    private mutating func read<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard !isAtEnd else { throw missing(type) }
        let index: Int = currentIndex
        let value: Value = try JSONReader.read(
            type, reader.document, token, in: reader, at: .index(index), isStrict: reader.isStrict)
        advance()
        return value
    }

    private func nested(_ type: any Any.Type, isStrict: Bool) throws -> JSONReader {
        guard !isAtEnd else { throw missing(type) }
        return JSONReader(reader.document, token, in: reader, at: .index(currentIndex), isStrict: isStrict)
    }

    private mutating func advance() {
        token = reader.document.tokens[token].next
        currentIndex += 1
    }

    private func missing(_ type: any Any.Type) -> DecodingError {
        .valueNotFound(type, .init(codingPath: codingPath + [PathKey(currentIndex)], debugDescription: "left out"))
    }
}

struct JSONSingle: SingleValueDecodingContainer {
    let reader: JSONReader

    var codingPath: [any CodingKey] { reader.codingPath }

    func decodeNil() -> Bool { reader.document.isNull(reader.token) }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try read(type) }
    func decode(_ type: Int128.Type) throws -> Int128 { try read(type) }
    func decode(_ type: UInt128.Type) throws -> UInt128 { try read(type) }

    @inline(__always)
    private func read<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try JSONReader.read(type, reader.document, reader.token, in: reader, at: .same, isStrict: reader.isStrict)
    }
}
