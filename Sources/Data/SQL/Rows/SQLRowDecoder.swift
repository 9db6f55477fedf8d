/// Fills the properties of a type from the columns of a row.
///
/// It is a class because `any Decoder` would allocate a box for a struct of this size, and its container another.
final class SQLRowDecoder: Decoder {
    struct NoKeys: Error {}

    /// The columns of the properties, which all rows of a result share.
    final class Positions {
        // Accesses never overlap, and exclusivity checks would cost as much as the search.
        @exclusivity(unchecked) private var known: [(name: String, column: Int?)] = []
        /// A type asks for its properties in the same order for each row, so the search begins where the last has ended.
        @exclusivity(unchecked) private var last: Int = 0

        fileprivate func column(of name: String, among columns: [String]) -> Int? {
            for _ in known.indices {
                if known[last].name == name { return known[last].column }
                last = last + 1 < known.count ? last + 1 : 0
            }
            last = known.count
            known.append((name, columns.firstIndex(ofProperty: name)))
            return known[last].column
        }
    }

    private let row: SQLRow
    private let positions: Positions?
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    init(row: SQLRow, positions: Positions? = nil) {
        self.row = row
        self.positions = positions
    }

    func container<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> { .init(Columns<Key>(decoder: self)) }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw NoKeys() }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw NoKeys() }

    private func column(of name: String) -> Int? {
        guard let positions else { return row.columns.firstIndex(ofProperty: name) }
        return positions.column(of: name, among: row.columns)
    }

    private func decode<T: Decodable>(_ name: String) throws -> T {
        try row.decode(at: column(of: name) ?? row.index(of: name))
    }

    /// Decodes the most common types without any dynamic cast. The general way reports the errors.
    private func decodePlain<T: Decodable & SQLDecodable>(_ name: String) throws -> T {
        try column(of: name).flatMap { T.decode(row.values[$0]) } ?? decode(name)
    }

    private struct Columns<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let decoder: SQLRowDecoder
        var codingPath: [any CodingKey] { [] }
        var allKeys: [Key] { decoder.row.columns.compactMap(Key.init(stringValue:)) }
        private var nesting: SQLError { SQLError(.misuse, "a nested value in a row needs a Decodable type of its own") }

        func contains(_ key: Key) -> Bool { decoder.column(of: key.stringValue) != nil }
        func decodeNil(forKey key: Key) -> Bool {
            decoder.column(of: key.stringValue).map { decoder.row.values[$0] == .null } ?? true
        }
        func decode(_: Int.Type, forKey key: Key) throws -> Int { try decoder.decodePlain(key.stringValue) }
        func decode(_: Int32.Type, forKey key: Key) throws -> Int32 { try decoder.decodePlain(key.stringValue) }
        func decode(_: Int64.Type, forKey key: Key) throws -> Int64 { try decoder.decodePlain(key.stringValue) }
        func decode(_: Bool.Type, forKey key: Key) throws -> Bool { try decoder.decodePlain(key.stringValue) }
        func decode(_: Double.Type, forKey key: Key) throws -> Double { try decoder.decodePlain(key.stringValue) }
        func decode(_: String.Type, forKey key: Key) throws -> String { try decoder.decodePlain(key.stringValue) }
        func decode<T: Decodable>(_: T.Type, forKey key: Key) throws -> T { try decoder.decode(key.stringValue) }
        func nestedContainer<K>(keyedBy: K.Type, forKey: Key) throws -> KeyedDecodingContainer<K> { throw nesting }
        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer { throw nesting }
        func superDecoder() -> any Decoder { decoder }
        func superDecoder(forKey key: Key) throws -> any Decoder { throw nesting }
    }
}

extension [String] {
    /// Returns the index of the column with the name of a property, or else of one that differs only in case and underscores.
    func firstIndex(ofProperty name: String) -> Int? {
        func letters(_ name: String) -> some Sequence<UInt8> {
            name.utf8.lazy.filter { $0 != UInt8(ascii: "_") }.map { $0 < 0x80 ? $0 | 0x20 : $0 }
        }
        return firstIndex(of: name) ?? firstIndex { letters($0).elementsEqual(letters(name)) }
    }
}
