import ApusPrimitives

/// The value or location of a field in a message; all zeros if the field is missing.
struct ProtobufSlot {
    /// The numeric value, or the address of the bytes.
    var bits: UInt64 = 0
    var length: UInt32 = 0
    /// The number of occurrences of a message or list field. For a scalar field, it is 1 if the field is present.
    var count: UInt32 = 0

    var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: UInt(bits)), count: Int(length))
    }

    init() {}

    init(bits: UInt64) {
        self.bits = bits
        count = 1
    }

    init(from start: UnsafeRawPointer, to end: UnsafeRawPointer) {
        bits = UInt64(UInt(bitPattern: start))
        length = UInt32(truncatingIfNeeded: end - start)
        count = 1
    }
}

/// Iterates over the fields of an untrusted message, and checks every length.
struct ProtobufScanner {
    struct Field {
        let number: Int
        let wire: UInt8
        let slot: ProtobufSlot
        let start: UnsafeRawPointer
    }

    private(set) var at: UnsafeRawPointer
    let end: UnsafeRawPointer

    static let maximumGroups = 100

    init(_ bytes: UnsafeRawBufferPointer) {
        // An empty buffer is never read, so any address will do.
        at = bytes.baseAddress ?? UnsafeRawPointer(bitPattern: 1)!
        end = at + bytes.count
    }

    /// Returns the next field, or nil at the end. Throws `ProtobufMalformed` for malformed input.
    @inline(__always)
    mutating func next() throws -> Field? {
        guard at < end else { return nil }
        let start = at
        guard let tag = varint(), tag >> 3 > 0, tag <= UInt64(UInt32.max) else {
            throw Self.malformed(nil, "a field has no valid number.")
        }
        let number = Int(tag >> 3)
        let wire = UInt8(tag & 7)
        return Field(number: number, wire: wire, slot: try value(wire, number), start: start)
    }

    @inline(__always)
    private mutating func value(_ wire: UInt8, _ number: Int) throws -> ProtobufSlot {
        switch wire {
        case 0:
            guard let value = varint() else { throw Self.malformed(number, "the number does not end.") }
            return ProtobufSlot(bits: value)
        case 1:
            guard end - at >= 8 else { throw Self.malformed(number, "the message ends within it.") }
            return ProtobufSlot(bits: fixed64())
        case 2:
            guard let length = varint(), length <= UInt64(end - at) else {
                throw Self.malformed(number, "its length is longer than the message.")
            }
            let start = at
            at += Int(length)
            return ProtobufSlot(from: start, to: at)
        case 5:
            guard end - at >= 4 else { throw Self.malformed(number, "the message ends within it.") }
            return ProtobufSlot(bits: UInt64(fixed32()))
        case 3:
            try skipGroup(number)
            return ProtobufSlot()
        default: throw Self.malformed(number, "it has the unknown wire type \(wire).")
        }
    }

    /// Skips a group. Groups are a deprecated proto2 feature that inferred schemas never use.
    private mutating func skipGroup(_ number: Int) throws {
        var open = [number]
        while let outer = open.last {
            guard let tag = varint(), tag >> 3 > 0, tag <= UInt64(UInt32.max) else {
                throw Self.malformed(number, "the group does not end.")
            }
            switch tag & 7 {
            case 3:
                guard open.count < Self.maximumGroups else { throw Self.malformed(number, "it is too deep.") }
                open.append(Int(tag >> 3))
            case 4:
                guard outer == Int(tag >> 3) else { throw Self.malformed(number, "another group ends in it.") }
                open.removeLast()
            default: _ = try value(UInt8(tag & 7), Int(tag >> 3))
            }
        }
    }

    /// Returns nil if the varint is truncated or longer than ten bytes.
    @inline(__always)
    mutating func varint() -> UInt64? {
        guard at < end else { return nil }
        let first = at.load(as: UInt8.self)
        if first < 0x80 {
            at += 1
            return UInt64(first)
        }
        return longVarint()
    }

    private mutating func longVarint() -> UInt64? {
        var count = 0
        defer { at += count }
        return Varint.read(UnsafeRawBufferPointer(start: at, count: end - at), at: &count)
    }

    /// Reads a 64-bit value. The caller must have checked that eight bytes remain.
    @inline(__always)
    private mutating func fixed64() -> UInt64 {
        defer { at += 8 }
        return UInt64(littleEndian: at.loadUnaligned(as: UInt64.self))
    }

    @inline(__always)
    private mutating func fixed32() -> UInt32 {
        defer { at += 4 }
        return UInt32(littleEndian: at.loadUnaligned(as: UInt32.self))
    }

    mutating func packed(_ wire: UInt8, _ number: Int) throws -> ProtobufSlot { try value(wire, number) }

    private static func malformed(_ number: Int?, _ reason: String) -> any Error {
        ProtobufMalformed(number: number, reason: reason)
    }
}

/// The error for a malformed message. `ProtobufReader`, which knows the field names, converts it to a `DecodingError`.
struct ProtobufMalformed: Error {
    let number: Int?
    let reason: String

    func error(_ shape: ProtobufShape.Pointer) -> DecodingError {
        let name = number.map { number in
            shape.pointee.index(of: number).map { shape.pointee.fields[$0].name } ?? "#\(number)"
        }
        return .dataCorrupted(.init(codingPath: name.map { [PathKey($0)] } ?? [], debugDescription: reason))
    }
}
