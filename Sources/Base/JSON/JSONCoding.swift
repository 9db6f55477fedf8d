package import ApusText
public import Foundation

/// How Apus reads and writes JSON bodies: dates as ISO 8601, and every body is validated before it is decoded.
public enum JSONCoding {
    /// Decodes a value from an untrusted body. A byte-order mark before it is skipped.
    ///
    /// - Parameters:
    ///   - strictly: reject unknown members instead of ignoring them.
    /// - Throws: `Problem`: 400 with line and column for malformed JSON, 422 with the path of the field for a value of
    ///   the wrong type, a missing or unknown member, or an error of `type`'s own decoding.
    public static func decode<Value: Decodable>(
        _ type: Value.Type = Value.self, from bytes: some Collection<UInt8>, strictly: Bool = false
    ) throws -> Value {
        if isUTF8(bytes) {
            try check(bytes)
            return try decode(type, fromChecked: bytes, strictly: strictly)
        }
        return try decode(type, fromChecked: try checked(bytes), strictly: strictly)
    }

    /// Like a strict `decode`, but several times as fast for common input. It throws the same errors.
    public static func decodeQuickly<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws -> Value {
        try JSONReader.decode(type, from: bytes) ?? decode(type, from: bytes, strictly: true)
    }

    /// Tries only the fast reader. Returns nil for text that is unusual or invalid.
    package static func decodeIfUsual<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) -> Value? {
        JSONReader.decode(type, from: bytes)
    }

    /// Decodes what `encode(forStorage:)` or an earlier release has stored. Unknown members are ignored.
    ///
    /// - Throws: `Problem` as `decode`.
    package static func decode<Value: Decodable>(_ type: Value.Type, fromStored bytes: [UInt8]) throws -> Value {
        try JSONReader.decode(type, from: bytes, isStored: true)
            ?? decode(type, fromChecked: try checked(bytes), strictly: false, isStored: true)
    }

    /// - Returns: the validated text in UTF-8.
    /// - Throws: `Problem` 400 as `decode`.
    package static func checked(_ bytes: some Collection<UInt8>) throws -> [UInt8] {
        let text = isUTF8(bytes) ? Array(bytes) : try utf8(bytes)
        try check(text)
        return text
    }

    /// Unless it is a string, JSON begins with two ASCII bytes, so those reveal a byte-order mark or a wide encoding.
    private static func isUTF8(_ bytes: some Collection<UInt8>) -> Bool {
        !bytes.prefix(2).contains { $0 == 0 || $0 >= 0x80 }
    }

    private static func utf8(_ bytes: some Collection<UInt8>) throws -> [UInt8] {
        do {
            return Array(try TextFile.decode(bytes).utf8)
        } catch {
            throw Problem.malformedJSON(
                "Invalid JSON: \(error).", line: error.line ?? 1, column: 1)
        }
    }

    private static func check(_ bytes: some Collection<UInt8>) throws {
        do {
            try JSONScanner.check(bytes)
        } catch {
            if error.hasTooManyMarks { throw Problem.unprocessable("The body is not valid: \(error).") }
            throw Problem.malformedJSON(
                "Invalid JSON: \(error).", line: error.line, column: error.column)
        }
    }

    /// - Parameter bytes: text that `JSONScanner` has accepted.
    package static func decode<Value: Decodable>(
        _ type: Value.Type, fromChecked bytes: some Collection<UInt8>, strictly: Bool, isStored: Bool = false
    ) throws -> Value {
        do {
            if type == JSONValue.self || type == [String: JSONValue].self {
                let value = try tree(JSONReader.Document(Array(bytes)), 0)
                if let value = value as? Value { return value }
                if case .object(let members) = value, let members = members as? Value { return members }
            }
            let (data, decoder) = (Data(bytes), decoder(isStored: isStored))
            if strictly { return try decoder.decode(Strict<Value>.self, from: data).value }
            do {
                return try decoder.decode(type, from: data)
            } catch DecodingError.dataCorrupted(let context) where context.codingPath.isEmpty {
                // For a number that does not fit its type, JSONDecoder does not say where it is.
                decoder.userInfo[.ignoresUnknownMembers] = true
                return try decoder.decode(Strict<Value>.self, from: data).value
            }
        } catch let error as DecodingError {
            throw Problem(error)
        }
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

    static let dateRule: String =
        "it must be a time that exists, in ISO 8601 with a zone, such as 2026-01-31T14:05:00Z."

    /// Returns a decoder that reads dates in ISO 8601, and rejects those that do not exist.
    public static func decoder() -> JSONDecoder { decoder(isStored: false) }

    private static func decoder(isStored: Bool) -> JSONDecoder {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .custom { decoder in
            let text = try String(from: decoder)
            if let date = isStored ? JulianDates.date(from: text) : ISOTime(text)?.date { return date }
            throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: dateRule))
        }
        return decoder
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

    /// Builds a value from its tokens. Through `JSONDecoder`, each value tries several types in turn, and each failed
    /// attempt costs more the deeper the value lies.
    private static func tree(_ document: JSONReader.Document, _ index: Int) throws -> JSONValue {
        let token = document.tokens[index]
        var child = index + 1
        switch Unicode.Scalar(document.first(index)) {
        case "n": return .null
        case "t": return .bool(true)
        case "f": return .bool(false)
        case "\"": return .string(document.string(index))
        case "[":
            var elements: [JSONValue] = []
            while child < token.next {
                elements.append(try tree(document, child))
                child = document.tokens[child].next
            }
            return .array(elements)
        case "{":
            var members: [String: JSONValue] = [:]
            while child < token.next {
                members[document.string(child)] = try tree(document, child + 1)
                child = document.tokens[child + 1].next
            }
            return .object(members)
        default:
            let number = document.text[token.start..<token.end]
            return try Int64(String(decoding: number, as: UTF8.self)).map(JSONValue.integer)
                ?? decoder().decode(JSONValue.self, from: Data(number))
        }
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
