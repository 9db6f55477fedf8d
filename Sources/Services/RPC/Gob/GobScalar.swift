/// A type that gob encodes as a number, a string or bytes.
protocol GobScalar: Codable {
    /// - Parameter id: the gob type ID of the value at the reader's cursor.
    /// - Throws: `GobMalformed`; `DecodingError` if the value does not match `Self` or is out of range.
    static func read(_ reader: GobReader, _ id: Int) throws -> Self
    /// Returns the zero value, which stands for a field that the sender has omitted.
    static func zero() throws -> Self
    /// - Throws: `EncodingError` if `kind`, which the schema declares for this value, does not match `Self`.
    func write(_ writer: GobWriter, _ kind: GobPlan.Kind) throws

    // These two are protocol requirements so that the compiler specializes the array loops for each scalar type.
    static func list(_ reader: GobReader, _ id: Int, _ count: Int) throws -> Any
    static func write(_ list: Any, _ writer: GobWriter, _ kind: GobPlan.Kind) throws
}

extension GobScalar {
    static func list(_ reader: GobReader, _ id: Int, _ count: Int) throws -> Any {
        try elements(count) { try reader.scalar(Self.self, of: id) }
    }
}

@inline(__always)
private func elements<Element>(_ count: Int, _ read: () throws -> Element) throws -> [Element] {
    var list: [Element] = []
    list.reserveCapacity(count)
    for index in 0..<count {
        do {
            list.append(try read())
        } catch let error as DecodingError {
            throw error.within(PathKey(index))
        }
    }
    return list
}

extension GobScalar where Self: FixedWidthInteger {
    static func read(_ reader: GobReader, _ id: Int) throws -> Self {
        let value: Self?
        switch id {
        case GobTypes.int: value = Self(exactly: try reader.cursor.int())
        case GobTypes.uint: value = Self(exactly: try reader.cursor.uint())
        default: throw DecodingError.misfit(Self.self)
        }
        guard let value else { throw DecodingError.invalid("the number is out of range.") }
        return value
    }

    static func zero() -> Self { 0 }
}

extension Int: GobScalar {}
extension Int8: GobScalar {}
extension Int16: GobScalar {}
extension Int32: GobScalar {}
extension Int64: GobScalar {}
extension UInt: GobScalar {}
extension UInt8: GobScalar {}
extension UInt16: GobScalar {}
extension UInt32: GobScalar {}
extension UInt64: GobScalar {}

extension Bool: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> Bool {
        guard id == GobTypes.bool else { throw DecodingError.misfit(Self.self) }
        return try reader.cursor.uint() != 0
    }
    static func zero() -> Bool { false }
}

extension Double: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> Double {
        guard id == GobTypes.float else { throw DecodingError.misfit(Self.self) }
        return try reader.cursor.double()
    }
    static func zero() -> Double { 0 }
}

extension Float: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> Float {
        let value = try Double.read(reader, id)
        guard !value.isFinite || Float(value).isFinite else {
            throw DecodingError.invalid("the number is out of range.")
        }
        return Float(value)
    }
    static func zero() -> Float { 0 }
}

extension String: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> String {
        let bytes = id == GobTypes.string ? try reader.cursor.counted() : try reader.text(id)
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw DecodingError.invalid("the text is not UTF-8.")
        }
        return try text.checkingMarks()
    }
    static func zero() -> String { "" }
}

extension GobReader {
    /// Reads the bytes of a Go type that marshals itself (such as with `MarshalText`), for decoding as a `String`.
    fileprivate func text(_ id: Int) throws -> UnsafeRawBufferPointer {
        guard case .opaque = try types.type(id) else { throw DecodingError.misfit(String.self) }
        return try cursor.counted()
    }
}

/// A type that gob encodes as a list. Reading all elements in one call is faster than using an unkeyed container.
protocol GobReadableList {
    static func read(_ reader: GobReader, _ element: Int, _ count: Int) throws -> Self
}

extension Array: GobReadableList where Element: Decodable {
    static func read(_ reader: GobReader, _ id: Int, _ count: Int) throws -> [Element] {
        try reader.charge(count, MemoryLayout<Element>.stride)
        if let scalar = Element.self as? any GobScalar.Type { return try scalar.list(reader, id, count) as! [Element] }
        return try elements(count) { try reader.value(Element.self, of: id) }
    }
}

extension Set: GobReadableList where Element: Decodable {
    static func read(_ reader: GobReader, _ id: Int, _ count: Int) throws -> Set<Element> {
        Set(try [Element].read(reader, id, count))
    }
}

protocol GobReadableMap {
    static func read(_ reader: GobReader, _ key: Int, _ value: Int, _ count: Int) throws -> Self
}

extension Dictionary: GobReadableMap where Key: Decodable, Value: Decodable {
    static func read(_ reader: GobReader, _ keyID: Int, _ valueID: Int, _ count: Int) throws -> [Key: Value] {
        // Charge twice the entries' size to the memory budget, because a hash table may be half empty.
        try reader.charge(count, 2 * (MemoryLayout<Key>.stride + MemoryLayout<Value>.stride))
        var map: [Key: Value] = [:]
        map.reserveCapacity(count)
        for _ in 0..<count {
            let key = try reader.value(Key.self, of: keyID)
            try checkMarks(in: key)
            do {
                map[key] = try reader.value(Value.self, of: valueID)
            } catch let error as DecodingError {
                throw error.within(PathKey("\(key)"))
            }
        }
        return map
    }
}
