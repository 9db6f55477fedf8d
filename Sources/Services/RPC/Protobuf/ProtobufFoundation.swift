import ApusPrimitives
import Foundation

extension Data: ProtobufScalar {
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        try withUnsafeBytes { try writer.bytes($0, field, Self.self) }
    }

    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Data {
        guard field.pointee.form == .bytes else { throw field.pointee.misfit(Self.self) }
        return Data(slot.bytes)
    }
}

extension ProtobufWriter {
    func bytes(_ bytes: UnsafeRawBufferPointer, _ field: ProtobufField.Pointer, _ type: any Any.Type) throws {
        guard field.pointee.form == .bytes else { throw field.pointee.misfit(type) }
        guard !bytes.isEmpty || field.pointee.writesZero else { return }
        tag(field)
        block(bytes)
    }
}

/// Encoded as google.protobuf.Timestamp: seconds since 1970, and nanoseconds.
extension Date: ProtobufScalar {
    private static let secondsTo2001: Int64 = 978_307_200
    /// The valid range, from the year 1 to the year 9999.
    private static let seconds: ClosedRange<Int64> = -62_135_596_800...253_402_300_799

    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        guard field.pointee.form == .date else { throw field.pointee.misfit(Self.self) }
        let interval = timeIntervalSinceReferenceDate
        let whole = interval.rounded(.down)
        guard abs(whole) < 1e12 else { throw outOfRange }
        var seconds = Int64(whole) + Self.secondsTo2001
        var nanoseconds = Int64(((interval - whole) * 1_000_000_000).rounded())
        if nanoseconds == 1_000_000_000 { (seconds, nanoseconds) = (seconds + 1, 0) }
        guard Self.seconds.contains(seconds) else { throw outOfRange }
        let opening = try writer.open(field)
        if seconds != 0 {
            writer.varint(1 << 3)
            writer.varint(UInt64(bitPattern: seconds))
        }
        if nanoseconds != 0 {
            writer.varint(2 << 3)
            writer.varint(UInt64(nanoseconds))
        }
        writer.close(opening)
    }

    private var outOfRange: EncodingError {
        // Report the date as a number of seconds, because a NaN date cannot be printed.
        .invalidValue(
            timeIntervalSince1970,
            .init(codingPath: [], debugDescription: "the date is not in the years 1 to 9999"))
    }

    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Date {
        guard field.pointee.form == .date else { throw field.pointee.misfit(Self.self) }
        let (seconds, nanoseconds): (Int64, Int64)
        do {
            (seconds, nanoseconds) = try parts(slot.bytes, field.pointee.number)
        } catch let error as ProtobufError {
            throw DecodingError.invalid(error.reason)
        }
        guard Self.seconds.contains(seconds), (0..<1_000_000_000).contains(nanoseconds) else {
            throw DecodingError.invalid("the date is not in the years 1 to 9999.")
        }
        return Date(
            timeIntervalSinceReferenceDate: Double(seconds - secondsTo2001) + Double(nanoseconds) / 1_000_000_000)
    }

    /// Returns the seconds and nanoseconds of the protobuf `Timestamp` in field `number`. If the message repeats that
    /// field, as protobuf allows, returns the last seconds value and the last nanoseconds value found.
    private static func parts(_ bytes: UnsafeRawBufferPointer, _ number: Int) throws -> (Int64, Int64) {
        var (seconds, nanoseconds): (Int64, Int64) = (0, 0)
        var fields = ProtobufScanner(bytes)
        while let next = try fields.next() {
            guard next.wireType == 2, next.number == number else { continue }
            var parts = ProtobufScanner(next.slot.bytes)
            while let part = try parts.next() {
                guard part.wireType == 0 else { continue }
                if part.number == 1 { seconds = Int64(bitPattern: part.bits) }
                if part.number == 2 { nanoseconds = Int64(Int32(truncatingIfNeeded: part.bits)) }
            }
        }
        return (seconds, nanoseconds)
    }
}

protocol ProtobufText: ProtobufScalar {
    var protobufText: String { get }
    init?(protobufText text: String)
}

extension ProtobufText {
    func write(_ field: ProtobufField.Pointer, to writer: ProtobufWriter) throws {
        try protobufText.write(field, to: writer)
    }

    static func read(_ slot: ProtobufSlot, _ field: ProtobufField.Pointer) throws -> Self {
        let text = try String.read(slot, field)
        if let value = Self(protobufText: text) { return value }
        let reason = text.isEmpty ? "it is missing." : "it is not a \(Self.self)."
        throw DecodingError.invalid(reason)
    }
}

extension URL: ProtobufText {
    var protobufText: String { absoluteString }
    init?(protobufText text: String) { self.init(string: text) }
}

extension UUID: ProtobufText {
    var protobufText: String { uuidString.lowercased() }
    init?(protobufText text: String) { self.init(uuidString: text) }
}

/// A `Decimal` is encoded as a string. A missing or empty string decodes as zero, like other missing numbers.
extension Decimal: ProtobufText {
    var protobufText: String { description }

    init?(protobufText text: String) {
        // Check the characters first, because `Decimal(string:)` would parse "12abc" as 12.
        let isNumber = text.utf8.allSatisfy { (0x30...0x39).contains($0) || "+-.eE".utf8.contains($0) }
        guard isNumber else { return nil }
        self.init(string: text.isEmpty ? "0" : text, locale: Locale(identifier: "en_US_POSIX"))
    }
}
