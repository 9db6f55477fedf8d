import Foundation

/// Decodes one value of a gob stream.
///
/// Fields that the value leaves out are zero, as in Go; those that the type does not ask for are skipped. A type that asks in the order
/// in which the fields come is read in one pass.
///
/// It is used by one decoding at a time, so that its state needs no checks for exclusive access, which cost a third of the time.
final class GobReader {
    /// What lists and dictionaries may take in memory, in bytes for each byte of the value, and beyond that: a structure whose fields are
    /// all zero is one byte of gob, and may be hundreds here.
    static let memoryFactor = 16
    static let freeMemory = 1 << 20

    @exclusivity(unchecked) var cursor: GobCursor
    let types: GobTypes
    /// One for each type that is decoding itself.
    @exclusivity(unchecked) var frames: [Frame] = []
    /// Where the fields that were met are, for all frames.
    @exclusivity(unchecked) var places: [(field: Int, position: Int)] = []
    @exclusivity(unchecked) var depth = 0
    private var memory: Int

    struct Frame {
        /// Zero for a value that was left out.
        let type: Int
        let start: Int
        let structure: GobStructure?
        let firstPlace: Int
        /// The field that was met last, and whether its value is still to be read.
        var last = -1
        var isUnread = false
        /// Where to go on, or the end of the value if it is `isDone`.
        var next: Int
        var isDone = false
        /// The field that will be asked for next, if the order is that of the stream.
        var expected = 0
    }

    private init(_ bytes: UnsafeRawBufferPointer, _ types: GobTypes) {
        cursor = GobCursor(bytes)
        self.types = types
        memory = bytes.count * Self.memoryFactor + Self.freeMemory
        frames.reserveCapacity(4)
        places.reserveCapacity(16)
    }

    /// - Parameter bytes: the value after the number of its type.
    /// - Throws: `GobMalformed`, `DecodingError`, what the type itself throws.
    static func decode<Value: Decodable>(
        _ type: Value.Type, id: Int, from bytes: UnsafeRawBufferPointer, _ types: GobTypes
    ) throws -> Value {
        let reader = GobReader(bytes, types)
        // A type that keeps its decoder finds nothing there afterwards.
        defer { reader.cursor = GobCursor(UnsafeRawBufferPointer(start: nil, count: 0)) }
        try GobScanner.begin(id, &reader.cursor, types)
        let value = try reader.value(type, of: id)
        guard reader.cursor.remaining == 0 else {
            throw GobMalformed("\(reader.cursor.remaining) bytes after the value")
        }
        return value
    }

    /// The value of which everything is zero.
    static func zero<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try GobReader(UnsafeRawBufferPointer(start: nil, count: 0), GobTypes()).zero(type)
    }

    // MARK: Values

    /// Decodes the value at the cursor, and leaves the cursor behind it.
    func value<Value: Decodable>(_ type: Value.Type, of id: Int) throws -> Value {
        switch try types.type(id) {
        case .structure(let structure): return try decodingItself(type, id, structure)
        case .interface: return try concrete(type)
        case .list(let element, let expected):
            guard let list = type as? any GobReadableList.Type else { break }
            let count = try cursor.count()
            guard expected == nil || expected == count else {
                throw GobMalformed("\(count) elements of an array of \(expected!)")
            }
            return try list.read(self, element, count) as! Value
        case .map(let key, let value):
            guard let map = type as? any GobReadableMap.Type else { break }
            return try map.read(self, key, value, try cursor.count()) as! Value
        case .bool, .int, .uint, .float, .bytes, .string, .complex, .opaque:
            if type == [UInt8].self { return try [UInt8](bytes(id, for: type)) as! Value }
            if let scalar = type as? any GobScalar.Type { return try scalar.read(self, id) as! Value }
        }
        return try decodingItself(type, id, nil)
    }

    /// The zero of a type, for what was left out.
    func zero<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if let scalar = type as? any GobScalar.Type { return try scalar.zero() as! Value }
        if let container = type as? any SchemaContainer.Type { return container.empty as! Value }
        return try decodingItself(type, 0, nil)
    }

    private func decodingItself<Value: Decodable>(
        _ type: Value.Type, _ id: Int, _ structure: GobStructure?
    ) throws -> Value {
        let (level, place) = (frames.count, places.count)
        try deeper()
        defer {
            depth -= 1
            frames.removeLast(frames.count - level)
            places.removeLast(places.count - place)
        }
        frames.append(
            Frame(type: id, start: cursor.position, structure: structure, firstPlace: place, next: cursor.position))
        let value = try type.init(from: self)
        try finish(level)
        return value
    }

    /// The value of a field, an element or a value of its own, when it is known to be a scalar.
    @inline(__always)
    func scalar<Value: GobScalar>(_ type: Value.Type, of id: Int) throws -> Value {
        id == GobTypes.interface ? try value(type, of: id) : try type.read(self, id)
    }

    /// What is there as bytes: `[]byte`, and types that write themselves.
    func bytes(_ id: Int, for type: any Any.Type) throws -> UnsafeRawBufferPointer {
        switch try types.type(id) {
        case .bytes, .opaque: return try cursor.counted()
        default: throw DecodingError.misfit(type)
        }
    }

    private func deeper() throws {
        guard depth < GobScanner.maxDepth else { throw GobMalformed.tooDeep }
        depth += 1
    }

    /// Goes to the end of a value, whatever of it was read.
    private func finish(_ level: Int) throws {
        if frames[level].structure != nil {
            while try advance(level) {}
        } else if !frames[level].isDone, frames[level].type != 0 {
            cursor.position = frames[level].start
            try skip(frames[level].type)
            return
        }
        cursor.position = frames[level].next
    }

    func skip(_ id: Int) throws {
        var scanner = GobScanner.value(id)
        var types = types
        guard try scanner.run(&cursor, &types, isNew: false) else { throw GobMalformed.endsEarly }
    }

    /// The value of an interface: the name of its type, definitions that the stream has taken already, and the value.
    private func concrete<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let name = try cursor.counted()
        if name.isEmpty { return try zero(type) }
        try deeper()
        defer { depth -= 1 }
        var id = try cursor.typeID()
        while id < 0 {
            _ = try GobTypes.definition(&cursor)
            _ = try cursor.uint()
            id = try cursor.typeID()
        }
        _ = try cursor.uint()
        try GobScanner.begin(id, &cursor, types)
        guard type == GoInterface.self else { return try value(type, of: id) }
        return try GoInterface.read(self, id, named: String(decoding: name, as: UTF8.self)) as! Value
    }

    /// Counts the memory of elements before they are made.
    func charge(_ count: Int, _ stride: Int) throws(GobMalformed) {
        let (bytes, overflow) = count.multipliedReportingOverflow(by: max(stride, 1))
        guard !overflow, bytes <= memory else { throw GobMalformed("elements that take too much memory") }
        memory -= bytes
    }
}
