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

    init(bits: UInt64, length: Int = 0) {
        self.bits = bits
        self.length = UInt32(truncatingIfNeeded: length)
        count = 1
    }

    init(from start: UnsafeRawPointer, to end: UnsafeRawPointer) {
        self.init(bits: UInt64(UInt(bitPattern: start)), length: end - start)
    }
}

extension ProtobufScanner.Field {
    @inline(__always)
    var slot: ProtobufSlot { ProtobufSlot(bits: bits, length: length) }
}

extension ProtobufError {
    /// Returns the `DecodingError` that names the field of `shape`.
    func error(_ shape: ProtobufShape.Pointer) -> DecodingError {
        let name = number.map { number in
            shape.pointee.index(of: number).map { shape.pointee.fields[$0].name } ?? "#\(number)"
        }
        return .dataCorrupted(.init(codingPath: name.map { [PathKey($0)] } ?? [], debugDescription: reason))
    }
}
