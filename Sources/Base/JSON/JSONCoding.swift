package import ApusText
public import Foundation

/// How Apus reads and writes JSON bodies: dates as ISO 8601, and every body is validated before it is decoded.
public enum JSONCoding {
    /// Decodes a value from an untrusted body in UTF-8. A byte-order mark before it is skipped.
    ///
    /// - Parameters:
    ///   - strictly: reject unknown members instead of ignoring them, except inside a type's nested keyed containers and
    ///     super decoders.
    /// - Throws: `Problem`: 400 with line and column for malformed JSON, 422 with the path of the field for a value of
    ///   the wrong type, a missing or unknown member, or an error of `type`'s own decoding.
    public static func decode<Value: Decodable>(
        _ type: Value.Type = Value.self, from bytes: some Collection<UInt8>, strictly: Bool = false
    ) throws -> Value {
        try decode(type, from: Array(bytes), strictly: strictly, isStored: false)
    }

    /// Decodes stored JSON, such as that of `encode(forStorage:)`. Unknown members are ignored.
    ///
    /// - Throws: `Problem` as `decode`.
    package static func decode<Value: Decodable>(_ type: Value.Type, fromStored bytes: [UInt8]) throws -> Value {
        try decode(type, from: bytes, strictly: false, isStored: true)
    }

    private static func decode<Value: Decodable>(
        _ type: Value.Type, from bytes: [UInt8], strictly: Bool, isStored: Bool
    ) throws -> Value {
        let text: [UInt8] = withoutByteOrderMark(bytes)
        let document: JSONTokens
        do { document = try JSONTokens(text, isStored: isStored) } catch { throw problem(error, in: text) }
        do {
            return try JSONReader.read(type, document, 0, in: nil, at: .same, isStrict: strictly)
        } catch let error as DecodingError {
            throw Problem(error)
        }
    }

    /// - Returns: the validated text, without a byte-order mark.
    /// - Throws: `Problem` 400 as `decode`.
    package static func checked(_ bytes: some Collection<UInt8>) throws -> [UInt8] {
        let text: [UInt8] = withoutByteOrderMark(Array(bytes))
        do { try JSONScanner.check(text) } catch { throw problem(error, in: text) }
        return text
    }

    private static func withoutByteOrderMark(_ text: [UInt8]) -> [UInt8] {
        text.first == 0xEF && text.starts(with: [0xEF, 0xBB, 0xBF]) ? Array(text.dropFirst(3)) : text
    }

    private static func problem(_ error: JSONScanner.Malformed, in text: [UInt8]) -> Problem {
        if error.hasTooManyMarks { return .unprocessable("The body is not valid: \(error).") }
        // Text in UTF-16 looks correct to its sender, so the position alone would not explain the error.
        let advice: String = text.prefix(4).contains(0) ? " JSON must be sent as UTF-8." : ""
        return .malformedJSON("Invalid JSON: \(error).\(advice)", line: error.line, column: error.column)
    }

    /// Encodes a value with sorted members, UUIDs in lowercase, and dates with as many digits as their fraction needs.
    ///
    /// - Throws: `EncodingError`, also for a date outside the years 1 to 9999.
    public static func encode(_ value: some Encodable) throws -> [UInt8] {
        Array(try encoder().encode(LowercaseUUIDs(value)))
    }

    /// Like `encode`, but several times as fast, for types that do not read their `codingPath`.
    ///
    /// - Throws: `EncodingError`.
    public static func encodeQuickly(_ value: some Encodable) throws -> [UInt8] {
        try encodeQuickly(value, dates: .exact)
    }

    /// Encodes a value for `decode(_:fromStored:)`.
    ///
    /// - Throws: `EncodingError`.
    package static func encode(forStorage value: some Encodable) throws -> [UInt8] {
        try encodeQuickly(value, dates: .stored)
    }

    package static func encodeQuickly(_ value: some Encodable, dates: ISOTime.Precision) throws -> [UInt8] {
        try JSONWriter.encode(value, dates: dates) ?? Array(encoder(dates: dates).encode(LowercaseUUIDs(value)))
    }

    /// Returns an encoder that writes as `encode` does, except that it leaves UUIDs in uppercase.
    public static func encoder() -> JSONEncoder { encoder(dates: .exact) }

    private static func encoder(dates: ISOTime.Precision) -> JSONEncoder {
        let encoder = JSONEncoder()
        encoder.dateEncodingStrategy = .custom { date, encoder in
            if let time = ISOTime(date, precision: dates) { return try time.text.encode(to: encoder) }
            // The error has a number, because a NaN date cannot be printed.
            throw EncodingError.invalidValue(
                date.timeIntervalSince1970,
                .init(codingPath: encoder.codingPath, debugDescription: "the date is not in the years 1 to 9999"))
        }
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }
}

extension Problem {
    /// Creates a 422 problem that names the invalid field and the reason.
    public init(_ error: DecodingError) {
        switch error {
        case .typeMismatch(let type, let context):
            let path = Self.path(context.codingPath)
            self = .unprocessable("\(Self.subject(path)) must be \(Self.name(of: type)).", field: path)
        case .valueNotFound(let type, let context):
            let path = Self.path(context.codingPath)
            self = .unprocessable("\(Self.subject(path)) must be \(Self.name(of: type)), not null.", field: path)
        case .keyNotFound(let key, let context):
            let path = Self.path(context.codingPath + [key])
            self = .unprocessable("\(Self.subject(path)) is missing.", field: path)
        case .dataCorrupted(let context):
            let path = Self.path(context.codingPath)
            self = .unprocessable("\(Self.subject(path)) is not valid: \(context.debugDescription)", field: path)
        @unknown default:
            self = .unprocessable("The body cannot be decoded.")
        }
    }

    /// Formats a path such as `lines[2].quantity`; nil for the body itself.
    static func path(_ keys: [any CodingKey]) -> String? {
        var path = ""
        for key in keys {
            if let index = key.intValue {
                path += "[\(index)]"
            } else {
                path += path.isEmpty ? key.stringValue : ".\(key.stringValue)"
            }
        }
        return path.isEmpty ? nil : path
    }

    private static func subject(_ path: String?) -> String {
        path.map { "\"\($0)\"" } ?? "The body"
    }

    private static func name(of type: any Any.Type) -> String {
        switch type {
        case is String.Type, is Date.Type, is Data.Type: "a string"
        case is Bool.Type: "true or false"
        case is any BinaryInteger.Type: "a whole number"
        case is any BinaryFloatingPoint.Type, is Decimal.Type: "a number"
        case is any ArrayLike.Type: "an array"
        default: "an object"
        }
    }
}

private protocol ArrayLike {}
extension Array: ArrayLike {}
extension Set: ArrayLike {}
