/// Iterates over the fields of an untrusted Protocol Buffers message without copying it, and checks every length.
///
/// The scanner and its fields point into the message, so they are valid only as long as its bytes are.
@usableFromInline
package struct ProtobufScanner {
    @usableFromInline
    package struct Field {
        @usableFromInline package let number: Int
        /// 0 for a varint, 1 for 64 bits, 2 for a length and bytes, 3 for a group, and 5 for 32 bits.
        @usableFromInline package let wireType: UInt8
        /// The numeric value, or the address of the bytes.
        @usableFromInline package let bits: UInt64
        /// The number of bytes for the wire type 2, and otherwise 0.
        @usableFromInline package let length: Int
        /// The address of the tag.
        @usableFromInline package let start: UnsafeRawPointer

        @inlinable @inline(__always)
        init(number: Int, wireType: UInt8, bits: UInt64, length: Int, start: UnsafeRawPointer) {
            self.number = number
            self.wireType = wireType
            self.bits = bits
            self.length = length
            self.start = start
        }

        /// Returns an integer, a Boolean or an enum. Throws `ProtobufError` for another wire type, as the next two do.
        @inlinable @inline(__always)
        package func integer() throws -> Int64 {
            guard wireType == 0 else { throw ProtobufScanner.malformed(number, "it is not a varint.") }
            return Int64(bitPattern: bits)
        }

        @inlinable @inline(__always)
        package func double() throws -> Double {
            guard wireType == 1 else { throw ProtobufScanner.malformed(number, "it is not a double.") }
            return Double(bitPattern: bits)
        }

        /// Returns the bytes of a string, a nested message or a packed list.
        @inlinable @inline(__always)
        package func content() throws -> UnsafeRawBufferPointer {
            guard wireType == 2 else { throw ProtobufScanner.malformed(number, "it has no length.") }
            return UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: UInt(bits)), count: length)
        }
    }

    package static let maxGroupDepth: Int = 100

    /// The address of the next field.
    @usableFromInline package var position: UnsafeRawPointer
    @usableFromInline let end: UnsafeRawPointer

    @inlinable @inline(__always)
    package init(_ bytes: UnsafeRawBufferPointer) {
        // An empty buffer is never read, so any address will do.
        position = bytes.baseAddress ?? UnsafeRawPointer(bitPattern: 1)!
        end = position + bytes.count
    }

    /// Returns the next field, or nil at the end. Throws `ProtobufError` for malformed input.
    @inlinable @inline(__always)
    package mutating func next() throws -> Field? {
        guard position < end else { return nil }
        let start: UnsafeRawPointer = position
        guard let tag = varint(), tag >= 8, tag <= 0xFFFF_FFFF else {
            throw Self.malformed(nil, "a field has no valid number.")
        }
        return try value(UInt8(truncatingIfNeeded: tag & 7), Int(truncatingIfNeeded: tag >> 3), from: start)
    }

    /// Returns the next element of a packed list, which has no tags, or nil at the end.
    @inlinable @inline(__always)
    package mutating func nextPacked(wireType: UInt8, number: Int) throws -> Field? {
        guard position < end else { return nil }
        return try value(wireType, number, from: position)
    }

    @inlinable @inline(__always)
    mutating func value(_ wireType: UInt8, _ number: Int, from start: UnsafeRawPointer) throws -> Field {
        var bits: UInt64 = 0
        var length: Int = 0
        if wireType == 2 {
            guard let count = varint(), count <= UInt64(truncatingIfNeeded: end - position) else {
                throw Self.malformed(number, "its length is longer than the message.")
            }
            bits = UInt64(UInt(bitPattern: position))
            length = Int(truncatingIfNeeded: count)
            position += length
        } else if wireType == 0 {
            guard let value = varint() else { throw Self.malformed(number, "the number does not end.") }
            bits = value
        } else if wireType == 1 {
            guard end - position >= 8 else { throw Self.malformed(number, "the message ends within it.") }
            bits = UInt64(littleEndian: position.loadUnaligned(as: UInt64.self))
            position += 8
        } else if wireType == 5 {
            guard end - position >= 4 else { throw Self.malformed(number, "the message ends within it.") }
            bits = UInt64(UInt32(littleEndian: position.loadUnaligned(as: UInt32.self)))
            position += 4
        } else {
            position = try endOfGroup(wireType, number)
        }
        return Field(number: number, wireType: wireType, bits: bits, length: length, start: start)
    }

    /// Returns the address after a group, which is a deprecated feature of proto2.
    ///
    /// It does not mutate, so that the callers can keep the scanner in registers.
    @usableFromInline
    func endOfGroup(_ wireType: UInt8, _ number: Int) throws -> UnsafeRawPointer {
        guard wireType == 3 else { throw Self.malformed(number, "it has the unknown wire type \(wireType).") }
        var rest: Self = self
        var open: [Int] = [number]
        while let outer = open.last {
            guard let tag = rest.varint(), tag >= 8, tag <= UInt64(UInt32.max) else {
                throw Self.malformed(number, "the group does not end.")
            }
            switch tag & 7 {
            case 3:
                guard open.count < Self.maxGroupDepth else { throw Self.malformed(number, "it is too deep.") }
                open.append(Int(tag >> 3))
            case 4:
                guard outer == Int(tag >> 3) else { throw Self.malformed(number, "another group ends in it.") }
                open.removeLast()
            default: _ = try rest.value(UInt8(tag & 7), Int(tag >> 3), from: rest.position)
            }
        }
        return rest.position
    }

    /// Returns nil if the varint is truncated or longer than ten bytes.
    @inlinable @inline(__always)
    mutating func varint() -> UInt64? {
        guard position < end else { return nil }
        let first: UInt8 = position.load(as: UInt8.self)
        if first < 0x80 {
            position += 1
            return UInt64(first)
        }
        var count: Int = 0
        defer { position += count }
        return Varint.read(UnsafeRawBufferPointer(start: position, count: end - position), at: &count)
    }

    @usableFromInline @inline(never)
    static func malformed(_ number: Int?, _ reason: String) -> any Error {
        ProtobufError(number: number, reason: reason)
    }
}

/// The error for a malformed Protocol Buffers message.
package struct ProtobufError: Error, CustomStringConvertible {
    /// The number of the field; nil if the tag itself is invalid.
    package let number: Int?
    package let reason: String

    package init(number: Int?, reason: String) {
        self.number = number
        self.reason = reason
    }

    package var description: String { number.map { "field \($0): \(reason)" } ?? reason }
}
