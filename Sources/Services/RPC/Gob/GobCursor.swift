/// Bytes that are no gob: the stream is broken, or this value of it.
struct GobMalformed: Error, Equatable, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }

    static let endsEarly = GobMalformed("the value ends early")
}

/// Reads the numbers and lengths that gob is made of; every read checks what is left.
struct GobCursor {
    let bytes: UnsafeRawBufferPointer
    var position = 0

    var remaining: Int { bytes.count - position }

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// One byte below 128, or the negated count of the bytes that follow, the highest first.
    mutating func uint() throws(GobMalformed) -> UInt64 {
        guard position < bytes.count else { throw .endsEarly }
        let first = bytes[position]
        position += 1
        if first < 0x80 { return UInt64(first) }
        let width = 256 - Int(first)
        guard width <= 8 else { throw GobMalformed("a number of \(width) bytes") }
        guard remaining >= width else { throw .endsEarly }
        var value: UInt64 = 0
        for byte in bytes[position..<position + width] { value = value << 8 | UInt64(byte) }
        position += width
        return value
    }

    /// The lowest bit says whether the others are complemented.
    mutating func int() throws(GobMalformed) -> Int64 {
        let value = try uint()
        return value & 1 == 0 ? Int64(value >> 1) : ~Int64(value >> 1)
    }

    /// The number of a type; a negative one is followed by its definition.
    mutating func typeID() throws(GobMalformed) -> Int {
        let id = try int()
        guard Int32(exactly: id) != nil else { throw GobMalformed("type \(id)") }
        return Int(id)
    }

    /// The bytes of a double, turned round, so that whole numbers are short.
    mutating func double() throws(GobMalformed) -> Double {
        Double(bitPattern: try uint().byteSwapped)
    }

    /// Bytes after their count.
    mutating func counted() throws(GobMalformed) -> UnsafeRawBufferPointer {
        let count = try uint()
        guard count <= UInt64(remaining) else {
            throw GobMalformed("a length of \(count) bytes where \(remaining) are left")
        }
        defer { position += Int(count) }
        return UnsafeRawBufferPointer(rebasing: bytes[position..<position + Int(count)])
    }

    /// A number of elements, each of which has a byte at least.
    mutating func count() throws(GobMalformed) -> Int {
        let count = try uint()
        guard count <= UInt64(remaining) else {
            throw GobMalformed("\(count) elements where \(remaining) bytes are left")
        }
        return Int(count)
    }

    /// Goes on to the next field of a structure; false at its end.
    mutating func next(_ field: inout Int, of count: Int) throws(GobMalformed) -> Bool {
        let delta = try uint()
        guard delta > 0 else { return false }
        guard delta < UInt64(count - field) else { throw GobMalformed("a field that its type does not have") }
        field += Int(delta)
        return true
    }
}
