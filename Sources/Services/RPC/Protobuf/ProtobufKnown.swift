import Foundation

/// Reads and writes the standard types that have a built-in protobuf encoding, such as `String` and `Date`. Types are
/// recognized with `==`, because a dynamic cast to `ProtobufScalar` would take longer than the encoding itself.
enum ProtobufKnown {
    static func read<Value>(
        _ type: Value.Type, _ slot: ProtobufSlot, _ field: ProtobufField.Pointer, other: () throws -> Value
    ) throws -> Value {
        if type == String.self { return same(try String.read(slot, field)) }
        if type == Int.self { return same(try Int.read(slot, field)) }
        if type == Date.self { return same(try Date.read(slot, field)) }
        if type == Data.self { return same(try Data.read(slot, field)) }
        if type == [UInt8].self {
            guard field.pointee.form == .bytes else { throw field.pointee.misfit(type) }
            return same(Array(slot.bytes))
        }
        if type == UUID.self { return same(try UUID.read(slot, field)) }
        if type == URL.self { return same(try URL.read(slot, field)) }
        if type == Decimal.self { return same(try Decimal.read(slot, field)) }
        return try other()
    }

    /// - Returns: false, without writing anything, if the value's type has no special encoding.
    static func write<Value>(
        _ value: Value, _ field: ProtobufField.Pointer, to writer: ProtobufWriter
    ) throws -> Bool {
        let type = Value.self
        if type == String.self {
            try (same(value) as String).write(field, to: writer)
        } else if type == Int.self {
            try (same(value) as Int).write(field, to: writer)
        } else if type == Date.self {
            try (same(value) as Date).write(field, to: writer)
        } else if type == Data.self {
            try (same(value) as Data).write(field, to: writer)
        } else if type == [UInt8].self {
            try (same(value) as [UInt8]).withUnsafeBytes { try writer.bytes($0, field, type) }
        } else if type == UUID.self {
            try (same(value) as UUID).write(field, to: writer)
        } else if type == URL.self {
            try (same(value) as URL).write(field, to: writer)
        } else if type == Decimal.self {
            try (same(value) as Decimal).write(field, to: writer)
        } else {
            return false
        }
        return true
    }

    /// Casts `value` to `To`. The caller must have checked that `From` and `To` are the same type.
    @inline(__always)
    private static func same<From, To>(_ value: From) -> To { unsafeBitCast(value, to: To.self) }
}
