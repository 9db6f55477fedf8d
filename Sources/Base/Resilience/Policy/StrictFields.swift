import ApusPrimitives

/// Decodes the fields of a configuration strictly. An unknown or invalid field throws a `DecodingError.dataCorrupted`
/// that names the field and says what is valid. A missing field gets its default. In contrast, a configuration that is
/// created in code clamps invalid values.
struct StrictFields<Key: CodingKey & CaseIterable> {
    /// The maximum value of a duration setting: one year.
    static var longest: Duration { .seconds(31_536_000) }

    private let container: KeyedDecodingContainer<Key>

    /// - Throws: when the value is not an object, or has a member that is not a `Key`.
    init(_ decoder: any Decoder, keyedBy type: Key.Type = Key.self) throws {
        do {
            container = try decoder.container(keyedBy: type)
        } catch DecodingError.typeMismatch {
            throw Self.error("expected an object", at: decoder.codingPath)
        }
        let known = Key.allCases.map(\.stringValue)
        let names = try decoder.container(keyedBy: AnyName.self).allKeys.map(\.stringValue)
        // Report the alphabetically first unknown member, because a decoder's order of keys is arbitrary.
        guard let unknown = names.filter({ !known.contains($0) }).min() else { return }
        throw Self.error(
            "not a setting; valid settings are \(known.joined(separator: ", "))",
            at: decoder.codingPath + [AnyName(stringValue: unknown)])
    }

    func has(_ key: Key) -> Bool { container.contains(key) }

    func integer(_ key: Key, in range: ClosedRange<Int>, default standard: @autoclosure () -> Int) throws -> Int {
        guard has(key) else { return standard() }
        let expected = "a whole number from \(range.lowerBound) to \(range.upperBound)"
        return try value(key, expected) { range.contains($0) }
    }

    func number(_ key: Key, in range: ClosedRange<Double>, default standard: @autoclosure () -> Double) throws -> Double
    {
        guard has(key) else { return standard() }
        let expected = "a number from \(range.lowerBound) to \(range.upperBound)"
        return try value(key, expected) { range.contains($0) }
    }

    /// Decodes a whole number of milliseconds. The key should end in `Milliseconds`.
    func milliseconds(
        _ key: Key, in range: ClosedRange<Duration> = .zero...Self.longest,
        default standard: @autoclosure () -> Duration
    ) throws -> Duration {
        guard has(key) else { return standard() }
        let bounds = range.lowerBound.millisecondsRoundedUp...range.upperBound.millisecondsRoundedUp
        let expected = "whole milliseconds from \(bounds.lowerBound) to \(bounds.upperBound)"
        return .milliseconds(try value(key, expected) { (found: Int64) in bounds.contains(found) })
    }

    func optionalMilliseconds(
        _ key: Key, in range: ClosedRange<Duration> = .zero...Self.longest,
        absent standard: @autoclosure () -> Duration?
    ) throws -> Duration? {
        guard has(key) else { return standard() }
        if (try? container.decode(Bool.self, forKey: key)) == false { return nil }
        return try milliseconds(key, in: range, default: .zero)
    }

    func choice<Choice: RawRepresentable<String> & CaseIterable>(
        _ key: Key, default standard: @autoclosure () -> Choice
    ) throws -> Choice {
        guard has(key) else { return standard() }
        let names = Choice.allCases.map(\.rawValue)
        let expected = "one of \(names.joined(separator: ", "))"
        let name: String = try value(key, expected) { names.contains($0) }
        guard let choice = Choice(rawValue: name) else { throw error(key, expected) }
        return choice
    }

    func nested<Value: Decodable>(_ key: Key, default standard: @autoclosure () -> Value) throws -> Value {
        guard has(key) else { return standard() }
        if try container.decodeNil(forKey: key) { throw error(key, "an object") }
        return try container.decode(Value.self, forKey: key)
    }

    /// Decodes an optional feature, which is written as a settings object or a Boolean. `false` gives nil, `true` gives
    /// the value `standard`, and a missing key gives the value `absent`.
    func part<Value: Decodable>(_ key: Key, standard: Value, absent: Value?) throws -> Value? {
        guard has(key) else { return absent }
        if let isOn = try? container.decode(Bool.self, forKey: key) { return isOn ? standard : nil }
        if try container.decodeNil(forKey: key) { throw error(key, "an object, true or false") }
        return try container.decode(Value.self, forKey: key)
    }

    /// Decodes the settings of an optional feature that has no defaults; nil if the member is missing or `false`.
    func part<Value: Decodable>(_ key: Key) throws -> Value? {
        guard has(key) else { return nil }
        if let isOn = try? container.decode(Bool.self, forKey: key) {
            if isOn { throw error(key, "an object or false") }
            return nil
        }
        if try container.decodeNil(forKey: key) { throw error(key, "an object or false") }
        return try container.decode(Value.self, forKey: key)
    }

    func error(_ key: Key, _ expected: String) -> DecodingError {
        Self.error("\(found(key)) is not \(expected)", at: container.codingPath + [key])
    }

    private func value<Value: Decodable>(
        _ key: Key, _ expected: String, where isValid: (Value) -> Bool
    ) throws -> Value {
        guard let value = try? container.decode(Value.self, forKey: key), isValid(value) else {
            throw error(key, expected)
        }
        return value
    }

    private func found(_ key: Key) -> String {
        if let value = try? container.decode(Bool.self, forKey: key) { return "\(value)" }
        if let value = try? container.decode(Int64.self, forKey: key) { return "\(value)" }
        if let value = try? container.decode(Double.self, forKey: key) { return "\(value)" }
        if let value = try? container.decode(String.self, forKey: key) { return "“\(value.prefix(64))”" }
        if (try? container.decodeNil(forKey: key)) == true { return "null" }
        return "the value"
    }

    private static func error(_ text: String, at path: [any CodingKey]) -> DecodingError {
        let name = path.map(\.stringValue).joined(separator: ".")
        return .dataCorrupted(
            DecodingError.Context(
                codingPath: path, debugDescription: name.isEmpty ? text : "\(name): \(text)"))
    }
}

private struct AnyName: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}

extension KeyedEncodingContainer {
    mutating func encode(milliseconds duration: Duration, forKey key: Key) throws {
        try encode(duration.millisecondsRoundedUp, forKey: key)
    }

    mutating func encode(optionalMilliseconds duration: Duration?, forKey key: Key) throws {
        if let duration { try encode(milliseconds: duration, forKey: key) } else { try encode(false, forKey: key) }
    }

    mutating func encode(part: (some Encodable)?, forKey key: Key) throws {
        if let part { try encode(part, forKey: key) } else { try encode(false, forKey: key) }
    }
}
