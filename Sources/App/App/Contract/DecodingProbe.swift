/// One run of an `init(from:)` on sample values, which records what it asks for.
final class DecodingProbe {
    struct Read {
        /// The keys from the outermost container, joined by dots. It is empty for a single value.
        let path: String
        let number: Int?
        let type: any Decodable.Type
        var isOptional: Bool
    }

    private static let maxElements: Int = 32

    private(set) var reads: [Read] = []
    private(set) var hasSucceeded: Bool = false
    private(set) var hasListedKeys: Bool = false
    /// The cases of the outermost `CodingKeys`, with their names in Swift.
    private(set) var declaredKeys: [(name: String, key: any CodingKey)] = []
    /// The key by which an enum has chosen its case.
    private(set) var caseKey: String?

    private let samples: SampleValues
    private let caseName: String?
    private let omitted: String?
    private var tested: Set<String> = []

    /// - Parameters:
    ///   - caseName: the case that an enum should choose. It is offered as the only key, and as the value of every field that
    ///     might be a discriminator.
    ///   - omitted: the path of a field that is missing.
    init(samples: SampleValues, caseName: String?, omitted: String?) {
        self.samples = samples
        self.caseName = caseName
        self.omitted = omitted
    }

    /// The type of the single value as which the probed type is coded, if it is.
    var singleValue: (any Decodable.Type)? { reads.first { $0.path.isEmpty }?.type }

    /// Returns nil if the type rejects the samples.
    func decode(_ type: any Decodable.Type) -> (any Decodable)? {
        let value: (any Decodable)? = try? type.init(from: Position(probe: self, path: ""))
        hasSucceeded = value != nil
        return value
    }

    private func record(_ type: any Decodable.Type, at path: String, number: Int?) {
        guard !reads.contains(where: { $0.path == path }) else { return }
        reads.append(Read(path: path, number: number, type: type, isOptional: tested.contains(path)))
    }

    private func value<Value: Decodable>(_ type: Value.Type, at path: String, number: Int? = nil) throws -> Value {
        record(type, at: path, number: number)
        guard path != omitted else { throw SampleValues.Unavailable() }
        let sample: Value = try samples.sample(of: type)
        guard let caseName else { return sample }
        if type == String.self, let text = caseName as? Value { return text }
        return TypeMetadata.cases(of: type).first { $0.name == caseName }?.value ?? sample
    }

    private struct Position: Decoder, SingleValueDecodingContainer {
        let probe: DecodingProbe
        let path: String

        var codingPath: [any CodingKey] { [] }
        var userInfo: [CodingUserInfoKey: Any] { [:] }

        func child(_ key: String) -> Position { Position(probe: probe, path: path.isEmpty ? key : "\(path).\(key)") }

        func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
            if path.isEmpty, probe.caseKey == nil {
                for (name, key) in TypeMetadata.cases(of: type) { probe.declaredKeys.append((name, key)) }
            }
            return KeyedDecodingContainer(Members<Key>(position: self))
        }

        func unkeyedContainer() -> any UnkeyedDecodingContainer { Elements(position: self) }
        func singleValueContainer() -> any SingleValueDecodingContainer { self }
        func decodeNil() -> Bool { false }
        func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try probe.value(type, at: path) }
    }

    private struct Members<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let position: Position

        var codingPath: [any CodingKey] { [] }
        private var probe: DecodingProbe { position.probe }

        var allKeys: [Key] {
            probe.hasListedKeys = true
            guard position.path.isEmpty,
                let key = TypeMetadata.cases(of: Key.self).first(where: { $0.name == probe.caseName })?.value
            else { return [] }
            probe.caseKey = key.stringValue
            return [key]
        }

        /// The standard library's `decodeIfPresent` for numbers and strings asks this first.
        func contains(_ key: Key) -> Bool {
            probe.tested.insert(position.child(key.stringValue).path)
            return true
        }

        func decodeNil(forKey key: Key) -> Bool { false }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            try probe.value(type, at: position.child(key.stringValue).path, number: key.intValue)
        }

        func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
            _ = contains(key)
            probe.record(type, at: position.child(key.stringValue).path, number: key.intValue)
            return nil
        }

        func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key)
            -> KeyedDecodingContainer<Nested>
        {
            // The associated values of a case are listed under the case, so their paths do not repeat it.
            let isCase: Bool = position.path.isEmpty && key.stringValue == probe.caseKey
            return (isCase ? position : position.child(key.stringValue)).container(keyedBy: type)
        }

        func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedDecodingContainer {
            position.child(key.stringValue).unkeyedContainer()
        }

        func superDecoder() -> any Decoder { position.child("super") }
        func superDecoder(forKey key: Key) -> any Decoder { position.child(key.stringValue) }
    }

    /// A list that claims to have one element, but gives more to a type that reads a fixed number.
    private struct Elements: UnkeyedDecodingContainer {
        let position: Position
        var currentIndex: Int = 0

        var codingPath: [any CodingKey] { [] }
        var count: Int? { nil }
        var isAtEnd: Bool { currentIndex > 0 }

        private mutating func next() throws -> Position {
            guard currentIndex < DecodingProbe.maxElements else { throw SampleValues.Unavailable() }
            currentIndex += 1
            return Position(probe: position.probe, path: "\(position.path)[\(currentIndex - 1)]")
        }

        func decodeNil() -> Bool { false }
        mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try next().decode(type) }

        mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) throws
            -> KeyedDecodingContainer<Nested>
        {
            try next().container(keyedBy: type)
        }

        mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer { try next().unkeyedContainer() }
        mutating func superDecoder() throws -> any Decoder { try next() }
    }
}
