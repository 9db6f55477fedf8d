struct GobMalformed: Error, Equatable, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }

    static let endsEarly = GobMalformed("the value ends early")
}

/// Reads gob's primitive numbers and lengths, with a bounds check on every read.
struct GobCursor {
    let bytes: UnsafeRawBufferPointer
    var position = 0

    var remaining: Int { bytes.count - position }

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Reads an unsigned integer. A value below 128 is a single byte. A larger value is a negated byte count followed
    /// by that many big-endian bytes.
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

    /// Reads a signed integer. The lowest bit is the sign, and the other bits are complemented for a negative number.
    mutating func int() throws(GobMalformed) -> Int64 {
        let value = try uint()
        return value & 1 == 0 ? Int64(value >> 1) : ~Int64(value >> 1)
    }

    /// Reads a type ID. A negative ID means that the definition of type `-id` follows.
    mutating func typeID() throws(GobMalformed) -> Int {
        let id = try int()
        guard Int32(exactly: id) != nil else { throw GobMalformed("type \(id)") }
        return Int(id)
    }

    /// Reads a double. Gob sends its bits byte-reversed as an unsigned integer, which keeps round numbers short.
    mutating func double() throws(GobMalformed) -> Double {
        Double(bitPattern: try uint().byteSwapped)
    }

    mutating func counted() throws(GobMalformed) -> UnsafeRawBufferPointer {
        let count = try uint()
        guard count <= UInt64(remaining) else {
            throw GobMalformed("a length of \(count) bytes where \(remaining) are left")
        }
        defer { position += Int(count) }
        return UnsafeRawBufferPointer(rebasing: bytes[position..<position + Int(count)])
    }

    /// Reads an element count. Throws if it exceeds the remaining bytes, since each element takes at least one byte.
    mutating func count() throws(GobMalformed) -> Int {
        let count = try uint()
        guard count <= UInt64(remaining) else {
            throw GobMalformed("\(count) elements where \(remaining) bytes are left")
        }
        return Int(count)
    }

    /// Sets `field` to the index of the next field on the wire, or returns false at the end of the structure. `count`
    /// is the number of fields that the structure's type has.
    mutating func next(_ field: inout Int, of count: Int) throws(GobMalformed) -> Bool {
        let delta = try uint()
        guard delta > 0 else { return false }
        guard delta < UInt64(count - field) else { throw GobMalformed("a field that its type does not have") }
        field += Int(delta)
        return true
    }
}
