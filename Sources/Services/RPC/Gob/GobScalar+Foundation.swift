import Foundation

extension Data: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> Data { Data(try reader.bytes(id, for: Self.self)) }
    static func zero() -> Data { Data() }
}

/// A `Date` is encoded as Go's `time.Time`: a version byte, seconds since the year 1, nanoseconds, and the time zone's
/// offset in minutes (-1 for UTC).
extension Date: GobScalar {
    /// The number of seconds from the year 1 to Foundation's reference date, 2001.
    private static let offsetSeconds: Int64 = 63_113_904_000

    static func read(_ reader: GobReader, _ id: Int) throws -> Date {
        guard case .opaque = try reader.types.type(id) else { throw DecodingError.misfit(Self.self) }
        let bytes = try reader.cursor.counted()
        guard bytes.count >= 15, bytes[0] == 1 && bytes.count == 15 || bytes[0] == 2 && bytes.count == 16 else {
            throw DecodingError.invalid("the bytes are not a valid time.")
        }
        let seconds = Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: Int64.self))
        let nanoseconds = Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: 9, as: Int32.self))
        let (since2001, overflow) = seconds.subtractingReportingOverflow(offsetSeconds)
        guard !overflow else { throw DecodingError.invalid("the time is out of range.") }
        return Date(timeIntervalSinceReferenceDate: Double(since2001) + Double(nanoseconds) / 1e9)
    }

    static func zero() -> Date { Date(timeIntervalSinceReferenceDate: -Double(offsetSeconds)) }

    /// - Throws: `EncodingError` for a date that is not finite or is out of range.
    var gob: [UInt8] {
        get throws {
            let interval = timeIntervalSinceReferenceDate
            let whole = interval.rounded(.down)
            guard let seconds = Int64(exactly: whole), seconds <= .max - Self.offsetSeconds else {
                throw EncodingError.invalidValue(self, .init(codingPath: [], debugDescription: "not a valid gob time"))
            }
            var nanoseconds = Int64(((interval - whole) * 1e9).rounded())
            var since1 = seconds + Self.offsetSeconds
            if nanoseconds == 1_000_000_000 { (since1, nanoseconds) = (since1 + 1, 0) }
            return [1] + Self.bytes(since1) + Self.bytes(Int32(nanoseconds)) + [0xFF, 0xFF]
        }
    }

    private static func bytes<Value: FixedWidthInteger>(_ value: Value) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian, Array.init)
    }
}

/// `URL`, `UUID` and `Decimal` are encoded as strings, because gob has none of these types.
extension URL: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> URL {
        guard let url = URL(string: try String.read(reader, id)) else { throw DecodingError.invalid("not a URL.") }
        return url
    }
    static func zero() throws -> URL { throw DecodingError.invalid("not a URL.") }
}

extension UUID: GobScalar {
    /// Reads a string, or the sixteen bytes that Go's UUID packages write.
    static func read(_ reader: GobReader, _ id: Int) throws -> UUID {
        if id == GobTypes.string {
            guard let uuid = UUID(uuidString: try String.read(reader, id)) else {
                throw DecodingError.invalid("not a UUID.")
            }
            return uuid
        }
        let bytes = try reader.bytes(id, for: Self.self)
        guard bytes.count == 16 else { throw DecodingError.invalid("not a UUID.") }
        return UUID(uuid: bytes.loadUnaligned(as: uuid_t.self))
    }
    static func zero() -> UUID { empty }
}

extension Decimal: GobScalar {
    static func read(_ reader: GobReader, _ id: Int) throws -> Decimal {
        let text = try String.read(reader, id)
        guard let value = Decimal(string: text, locale: Locale(identifier: "en_US_POSIX")) else {
            throw DecodingError.invalid("not a number.")
        }
        return value
    }
    static func zero() -> Decimal { 0 }
}
