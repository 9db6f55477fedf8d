/// Decodes one value of a gob stream.
///
/// A field that the sender omitted decodes as zero, as in Go. Fields that the Swift type does not decode are skipped.
/// If the Swift type decodes its fields in wire order, the value is read in one pass.
///
/// Exclusivity checks took a third of the run time, so they are off. This is safe, as a reader is never shared.
final class GobReader {
    /// The memory budget for decoded lists and dictionaries is `memoryFactor` bytes per input byte, plus `freeMemory`.
    /// A budget is needed because an all-zero structure takes one byte of input, but may take hundreds in memory.
    static let memoryFactor = 16
    static let freeMemory = 1 << 20

    @exclusivity(unchecked) var cursor: GobCursor
    let types: GobTypes
    /// The stack of values being decoded, with one entry for each nested `init(from:)` call in progress.
    @exclusivity(unchecked) var frames: [Frame] = []
    /// The byte offset of each field found so far, so that a `Decodable` type can read its fields in any order. The
    /// entries form a stack: those of a nested structure follow those of its parent.
    @exclusivity(unchecked) var positions: [(field: Int, position: Int)] = []
    @exclusivity(unchecked) var depth = 0
    private var memory: Int

    struct Frame {
        /// The gob type ID, or zero while building the default value of a field that the sender left out.
        let type: Int
        let start: Int
        let structure: GobStructure?
        let firstPosition: Int
        /// The index of the last field found so far in the struct's bytes; -1 before the first field.
        var last = -1
        // Whether the value of the field `last` has yet to be decoded.
        var isUnread = false
        /// The byte offset at which to look for the next field. Once `isDone`, the end of this frame's whole value.
        var next: Int
        var isDone = false
        /// The index of the field that `init(from:)` will request next, assuming that it decodes fields in wire order.
        var expected = 0
    }

    private init(_ bytes: UnsafeRawBufferPointer, _ types: GobTypes) {
        cursor = GobCursor(bytes)
        self.types = types
        memory = bytes.count * Self.memoryFactor + Self.freeMemory
        frames.reserveCapacity(4)
        positions.reserveCapacity(16)
    }

    /// - Parameter bytes: the value, without its type ID.
    /// - Throws: `GobMalformed`, `DecodingError`, or the type's own error.
    static func decode<Value: Decodable>(
        _ type: Value.Type, id: Int, from bytes: UnsafeRawBufferPointer, _ types: GobTypes
    ) throws -> Value {
        let reader = GobReader(bytes, types)
        // `bytes` is valid only during this call. Clear the cursor in case a `Decodable` type has kept the decoder.
        defer { reader.cursor = GobCursor(UnsafeRawBufferPointer(start: nil, count: 0)) }
        try GobScanner.begin(id, &reader.cursor, types)
        let value = try reader.value(type, of: id)
        guard reader.cursor.remaining == 0 else {
            throw GobMalformed("\(reader.cursor.remaining) bytes after the value")
        }
        return value
    }

    static func zero<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try GobReader(UnsafeRawBufferPointer(start: nil, count: 0), GobTypes()).zero(type)
    }

    // MARK: Values

    /// Decodes the value at the cursor, and moves the cursor past it.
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

    func zero<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if let scalar = type as? any GobScalar.Type { return try scalar.zero() as! Value }
        if let container = type as? any SchemaContainer.Type { return container.empty as! Value }
        return try decodingItself(type, 0, nil)
    }

    private func decodingItself<Value: Decodable>(
        _ type: Value.Type, _ id: Int, _ structure: GobStructure?
    ) throws -> Value {
        let (level, first) = (frames.count, positions.count)
        try descend()
        defer {
            depth -= 1
            frames.removeLast(frames.count - level)
            positions.removeLast(positions.count - first)
        }
        frames.append(
            Frame(type: id, start: cursor.position, structure: structure, firstPosition: first, next: cursor.position))
        let value = try type.init(from: self)
        try finish(level)
        return value
    }

    @inline(__always)
    func scalar<Value: GobScalar>(_ type: Value.Type, of id: Int) throws -> Value {
        id == GobTypes.interface ? try value(type, of: id) : try type.read(self, id)
    }

    /// Reads a `[]byte`, or the output of a Go type with its own encoder.
    func bytes(_ id: Int, for type: any Any.Type) throws -> UnsafeRawBufferPointer {
        switch try types.type(id) {
        case .bytes, .opaque: return try cursor.counted()
        default: throw DecodingError.misfit(type)
        }
    }

    private func descend() throws {
        guard depth < GobScanner.maxDepth else { throw GobMalformed.tooDeep }
        depth += 1
    }

    /// Ends the decoding of the value at nesting depth `level`: moves the cursor past any part that was not read.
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

    /// Decodes a Go interface value, which consists of the concrete type's name, any inline type definitions, and the
    /// value itself. The definitions are skipped, because `GobInput` has already added them to `types`.
    private func concrete<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let name = try cursor.counted()
        if name.isEmpty { return try zero(type) }
        try descend()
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

    /// Subtracts `count` elements of `stride` bytes from the memory budget, before they are allocated.
    func charge(_ count: Int, _ stride: Int) throws(GobMalformed) {
        let (bytes, overflow) = count.multipliedReportingOverflow(by: max(stride, 1))
        guard !overflow, bytes <= memory else { throw GobMalformed("elements that take too much memory") }
        memory -= bytes
    }
}
