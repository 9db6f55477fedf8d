import Synchronization

/// Maps the coding keys of a message to field indices.
///
/// Finding a field by its name takes a linear search. But a key is usually a synthesized `CodingKeys` enum, which is a
/// single byte in memory. For such keys, this class builds a table that is indexed by that byte.
final class ProtobufKeys: Sendable {
    private struct Table {
        let type: ObjectIdentifier
        let fieldIndices: UnsafeMutablePointer<Int16>
    }

    /// The address of the lookup table, which is never freed; 0 until the table is built.
    private let table = Atomic<UInt>(0)

    /// Returns a lookup table for the `CodingKeys` enum `Key`. Each case of the enum is one byte in memory. The table
    /// maps that byte to the index of the matching field in `fields`.
    ///
    /// Only the first one-byte key type that is passed to this method gets a table. Returns nil for all other types.
    func fieldIndices<Key: CodingKey>(
        of type: Key.Type, _ fields: UnsafeBufferPointer<ProtobufField>
    ) -> UnsafeMutablePointer<Int16>? {
        var address = table.load(ordering: .acquiring)
        if address == 0 {
            guard MemoryLayout<Key>.size == 1, _isPOD(type) else { return nil }
            address = keep(type, fields)
        }
        let table = UnsafePointer<Table>(bitPattern: address)!
        return table.pointee.type == ObjectIdentifier(type) ? table.pointee.fieldIndices : nil
    }

    /// Builds the table that maps coding keys to field indices, and returns its address. If another thread has stored a
    /// table first, returns the address of that one.
    @inline(never)
    private func keep<Key: CodingKey>(_ type: Key.Type, _ fields: UnsafeBufferPointer<ProtobufField>) -> UInt {
        let indices = UnsafeMutablePointer<Int16>.allocate(capacity: 256)
        indices.initialize(repeating: -1, count: 256)
        for (index, field) in fields.enumerated() {
            if let key = Key(stringValue: field.name) { indices[Self.byte(of: key)] = Int16(index) }
        }
        let own = UnsafeMutablePointer<Table>.allocate(capacity: 1)
        own.initialize(to: Table(type: ObjectIdentifier(type), fieldIndices: indices))
        let (isFirst, other) = table.compareExchange(
            expected: 0, desired: UInt(bitPattern: own), ordering: .acquiringAndReleasing)
        guard !isFirst else { return UInt(bitPattern: own) }
        own.deallocate()
        indices.deallocate()
        return other
    }

    /// Returns the key's byte value. `Key` must be one byte in size.
    @inline(__always)
    static func byte<Key: CodingKey>(of key: Key) -> Int { Int(unsafeBitCast(key, to: UInt8.self)) }
}

/// Looks up a message's fields by coding key. Only its methods are generic over `Key`. If the struct itself were
/// generic, Swift would have to look up its type metadata at run time, which is slow.
struct ProtobufKeyed {
    let fields: ProtobufField.Pointer
    private let shape: ProtobufShape.Pointer
    private let fieldIndices: UnsafeMutablePointer<Int16>?

    init<Key: CodingKey>(_ shape: ProtobufShape.Pointer, _ type: Key.Type) {
        self.shape = shape
        fields = shape.pointee.fields.baseAddress!
        fieldIndices = shape.pointee.keys.fieldIndices(of: type, shape.pointee.fields)
    }

    /// Returns the field's index, or -1 for a key that is not in the schema.
    @inline(__always)
    func index<Key: CodingKey>(of key: Key) -> Int {
        if let fieldIndices { return Int(fieldIndices[ProtobufKeys.byte(of: key)]) }
        return index(named: key.stringValue)
    }

    @inline(never)
    private func index(named name: String) -> Int {
        shape.pointee.fields.firstIndex { $0.name == name } ?? -1
    }

    var count: Int { shape.pointee.fields.count }
}
