struct JSONMembers<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let reader: JSONReader

    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] {
        let names = reader.names()
        let keys = names.compactMap(Key.init(stringValue:))
        if keys.count < names.count { _ = reader.document.unusual() }
        return keys
    }

    func contains(_ key: Key) -> Bool { reader.find(key) != nil }

    private func value(_ key: Key) throws -> Int {
        guard let token = reader.find(key) else { throw Self.isMissing(key) }
        return token
    }

    private static func isMissing(_ key: Key) -> DecodingError {
        .keyNotFound(key, .init(codingPath: [], debugDescription: "left out"))
    }

    func decodeNil(forKey key: Key) throws -> Bool {
        guard let token = reader.find(key) else {
            guard reader.document.isFromGo else { throw Self.isMissing(key) }
            return true
        }
        return reader.document.isNull(token)
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        guard let token = reader.find(key) else {
            if let zero = try? reader.document.zeros?.zero(type) { return zero }
            throw Self.isMissing(key)
        }
        do {
            return try JSONReader.read(type, reader.document, token)
        } catch let error as DecodingError {
            throw error.within(key)
        }
    }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try JSONReader(reader.document, try value(key)).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try JSONReader(reader.document, try value(key)).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { throw reader.document.unusual() }
    func superDecoder(forKey key: Key) throws -> any Decoder { throw reader.document.unusual() }
}

struct JSONElements: UnkeyedDecodingContainer {
    private let document: JSONReader.Document
    private let array: Int
    private var token: Int
    private(set) var currentIndex = 0

    init(_ document: JSONReader.Document, _ array: Int) {
        self.document = document
        self.array = array
        token = array + 1
    }

    var codingPath: [any CodingKey] { [] }
    var isAtEnd: Bool { token >= document.tokens[array].next }

    var count: Int? {
        var (count, token) = (0, array + 1)
        while token < document.tokens[array].next {
            token = document.tokens[token].next
            count += 1
        }
        return count
    }

    private mutating func advance() {
        token = document.tokens[token].next
        currentIndex += 1
    }

    private func checkNotAtEnd() throws {
        guard isAtEnd else { return }
        throw DecodingError.invalid("it has no more than \(currentIndex) elements.")
    }

    mutating func decodeNil() throws -> Bool {
        try checkNotAtEnd()
        guard document.isNull(token) else { return false }
        advance()
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try checkNotAtEnd()
        do {
            let value = try JSONReader.read(type, document, token)
            advance()
            return value
        } catch let error as DecodingError {
            throw error.within(PathKey(currentIndex))
        }
    }

    mutating func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type
    ) throws -> KeyedDecodingContainer<Nested> {
        try checkNotAtEnd()
        let nested = try JSONReader(document, token).container(keyedBy: type)
        advance()
        return nested
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try checkNotAtEnd()
        let nested = try JSONReader(document, token).unkeyedContainer()
        advance()
        return nested
    }

    mutating func superDecoder() throws -> any Decoder { throw document.unusual() }
}

struct JSONSingle: SingleValueDecodingContainer {
    let reader: JSONReader

    var codingPath: [any CodingKey] { [] }

    func decodeNil() -> Bool { reader.document.isNull(reader.token) }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try JSONReader.read(type, reader.document, reader.token)
    }
}
