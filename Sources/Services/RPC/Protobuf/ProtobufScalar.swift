import Foundation

/// A type that reads and writes its protobuf field directly, without going through a `Decoder` or an `Encoder`.
protocol ProtobufScalar: Codable {
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws
    /// - Parameter slot: holds the field's value if the field is numeric, and otherwise the address and length of its
    ///   bytes. For a missing field, `slot` is all zeros.
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Self
}

extension ProtobufField {
    func misfit(_ type: any Any.Type) -> DecodingError {
        .typeMismatch(type, .init(codingPath: [], debugDescription: "\(name) is \(schema.word), not \(type)"))
    }
}

extension ProtobufScalar where Self: FixedWidthInteger {
    @inline(__always)
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        guard field.pointee.form == .varint else { throw field.pointee.misfit(Self.self) }
        guard self != 0 || field.pointee.writesZero else { return }
        writer.tag(field)
        writer.varint(UInt64(truncatingIfNeeded: self))
    }

    @inline(__always)
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Self {
        guard field.pointee.form == .varint else { throw field.pointee.misfit(Self.self) }
        // A varint has 64 bits. A 64-bit type keeps them all, and a 32-bit type drops the upper half, as in other
        // protobuf implementations. A smaller type is read as a 32-bit value, which must then fit in that type.
        if Self.bitWidth >= 32 { return Self(truncatingIfNeeded: slot.bits) }
        let value =
            isSigned
            ? Self(exactly: Int32(truncatingIfNeeded: slot.bits)) : Self(exactly: UInt32(truncatingIfNeeded: slot.bits))
        guard let value else {
            throw DecodingError.invalid("the number is out of range.")
        }
        return value
    }
}

extension Int: ProtobufScalar {}
extension Int8: ProtobufScalar {}
extension Int16: ProtobufScalar {}
extension Int32: ProtobufScalar {}
extension Int64: ProtobufScalar {}
extension UInt: ProtobufScalar {}
extension UInt8: ProtobufScalar {}
extension UInt16: ProtobufScalar {}
extension UInt32: ProtobufScalar {}
extension UInt64: ProtobufScalar {}

extension Bool: ProtobufScalar {
    @inline(__always)
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        try (self ? 1 : 0).write(field, to: writer)
    }

    @inline(__always)
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Bool {
        guard field.pointee.form == .varint else { throw field.pointee.misfit(Self.self) }
        return slot.bits != 0
    }
}

extension Double: ProtobufScalar {
    @inline(__always)
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        guard field.pointee.form == .fixed64 else { throw field.pointee.misfit(Self.self) }
        guard bitPattern != 0 || field.pointee.writesZero else { return }
        writer.tag(field)
        writer.fixed(bitPattern)
    }

    @inline(__always)
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Double {
        guard field.pointee.form == .fixed64 else { throw field.pointee.misfit(Self.self) }
        return Double(bitPattern: slot.bits)
    }
}

extension Float: ProtobufScalar {
    @inline(__always)
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        guard field.pointee.form == .fixed32 else { throw field.pointee.misfit(Self.self) }
        guard bitPattern != 0 || field.pointee.writesZero else { return }
        writer.tag(field)
        writer.fixed(bitPattern)
    }

    @inline(__always)
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Float {
        guard field.pointee.form == .fixed32 else { throw field.pointee.misfit(Self.self) }
        return Float(bitPattern: UInt32(truncatingIfNeeded: slot.bits))
    }
}

extension String: ProtobufScalar {
    @inline(__always)
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        guard field.pointee.form == .text else { throw field.pointee.misfit(Self.self) }
        guard !isEmpty || field.pointee.writesZero else { return }
        writer.tag(field)
        var text = self
        text.withUTF8 { writer.block(UnsafeRawBufferPointer($0)) }
    }

    @inline(__always)
    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> String {
        guard field.pointee.form == .text else { throw field.pointee.misfit(Self.self) }
        let bytes = slot.bytes
        guard let start = bytes.baseAddress, !bytes.isEmpty else { return "" }
        var text = String(decoding: bytes, as: UTF8.self)
        // `String(decoding:)` replaces invalid UTF-8, so the input was valid only if the result has the same bytes.
        // This comparison is faster than `String(validating:)`.
        let isSame = text.withUTF8 { $0.count == bytes.count && memcmp($0.baseAddress!, start, $0.count) == 0 }
        guard isSame else {
            throw DecodingError.invalid("the text is not UTF-8.")
        }
        return try text.checkingMarks()
    }
}
