struct SQLRowDecoder: Decoder {
    struct NoKeys: Error {}

    let row: SQLRow
    let codingPath: [any CodingKey] = []
    let userInfo: [CodingUserInfoKey: Any] = [:]

    func container<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> { .init(Columns<Key>(row: row)) }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw NoKeys() }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw NoKeys() }

    private struct Columns<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let row: SQLRow
        let codingPath: [any CodingKey] = []
        var allKeys: [Key] { row.columns.compactMap(Key.init(stringValue:)) }
        private var nesting: SQLError { SQLError(.misuse, "a nested value in a row needs a Decodable type of its own") }

        func contains(_ key: Key) -> Bool { index(of: key) != nil }
        func decodeNil(forKey key: Key) -> Bool { index(of: key).map { row.values[$0] == .null } ?? true }
        func decode<T: Decodable>(_ type: T.Type, forKey key: Key) throws -> T {
            try row.decode(at: index(of: key) ?? row.index(of: key.stringValue), as: type)
        }
        func nestedContainer<K>(keyedBy: K.Type, forKey: Key) throws -> KeyedDecodingContainer<K> { throw nesting }
        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer { throw nesting }
        func superDecoder() -> any Decoder { SQLRowDecoder(row: row) }
        func superDecoder(forKey key: Key) throws -> any Decoder { throw nesting }

        private func index(of key: Key) -> Int? {
            func letters(_ name: String) -> some Sequence<UInt8> {
                name.utf8.lazy.filter { $0 != UInt8(ascii: "_") }.map { $0 < 0x80 ? $0 | 0x20 : $0 }
            }
            let name: String = key.stringValue
            return row.columns.firstIndex(of: name)
                ?? row.columns.firstIndex { letters($0).elementsEqual(letters(name)) }
        }
    }
}
