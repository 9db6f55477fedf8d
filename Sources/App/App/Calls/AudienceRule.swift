/// A named condition on the caller and on some members of a call's input.
struct AudienceRule: Sendable {
    /// The source of the members that a rule reads.
    enum Source {
        case input(any Sendable)
        case path(Parameters)
    }

    private static let maxNameLength: Int = 100

    let name: String
    let admits: @Sendable (Source) async throws -> Bool
    private let type: any (Decodable & Sendable).Type
    private let members: [String: any Any.Type]

    init<Members: Decodable & Sendable>(_ name: String, _ rule: @escaping @Sendable (Members) async throws -> Bool) {
        self.name = name
        type = Members.self
        members = TypeMetadata.storedProperties(of: Members.self)
        let names: [String] = members.keys.sorted()
        admits = { source in
            if let nothing = NoContent() as? Members { return try await rule(nothing) }
            switch source {
            case .input(let input):
                return try await rule(input as? Members ?? PropertyDecoder.decode(from: input))
            case .path(let parameters):
                let texts: [(name: String, text: String)] = names.map { ($0, parameters.get($0) ?? "") }
                return try await rule(TypeSchema.decode(Members.self, fromPath: texts))
            }
        }
    }

    /// Throws `AppError` unless the rule can read its members from every value of `input`.
    func checkApplies(to input: any Any.Type) throws {
        try checkName()
        guard input != type else { return }
        let given: [String: any Any.Type] = TypeMetadata.storedProperties(of: input)
        for (member, wanted) in try checkedMembers() where given[member] != wanted {
            throw AppError("the rule '\(name)' reads `\(member): \(wanted)`, which \(input) does not have")
        }
    }

    /// Throws `AppError` unless the rule's members are parameters of a path, such as "/teams/{team}".
    func checkApplies(toPath path: String) throws {
        try checkName()
        for (member, _) in try checkedMembers() where !path.contains("{\(member)}") {
            throw AppError("the rule '\(name)' reads `\(member)`, but the path has no {\(member)}")
        }
    }

    private func checkName() throws {
        let isPrintable: Bool = !name.contains { "()".contains($0) || $0.isNewline }
        guard isPrintable, (1...Self.maxNameLength).contains(name.count) else {
            throw AppError(
                "the name of the rule '\(name)' must have 1 to \(Self.maxNameLength) characters, and no ( or )")
        }
    }

    private func checkedMembers() throws -> [(key: String, value: any Any.Type)] {
        if type == NoContent.self { return [] }
        guard case .structure(let structure)? = try? TypeSchema.of(type),
            Set(structure.fields.map(\.name)) == Set(members.keys)
        else {
            throw AppError(
                "the rule '\(name)' must take the whole input, or a struct that decodes its properties by their names, "
                    + "and \(type) is neither")
        }
        return members.sorted { $0.key < $1.key }
    }
}

/// Decodes a struct from the stored properties of another value, which are passed on as they are.
///
/// Encoding that value instead would be slow for a large one, and might give a rule other values than the handler gets.
private struct PropertyDecoder: Decoder {
    private struct Container<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let properties: Mirror.Children
        let codingPath: [any CodingKey] = []

        var allKeys: [Key] { properties.compactMap { $0.label.flatMap(Key.init(stringValue:)) } }

        /// A missing property must throw when it is read, and not pass as nil.
        func contains(_ key: Key) -> Bool { true }

        func decodeNil(forKey key: Key) throws -> Bool {
            if case Optional<Any>.none = try property(key) { true } else { false }
        }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            guard let value = try property(key) as? Value else { throw PropertyDecoder.mismatch }
            return value
        }

        func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) throws -> KeyedDecodingContainer<
            Nested
        > {
            throw PropertyDecoder.mismatch
        }

        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
            throw PropertyDecoder.mismatch
        }

        func superDecoder() throws -> any Decoder { throw PropertyDecoder.mismatch }
        func superDecoder(forKey key: Key) throws -> any Decoder { throw PropertyDecoder.mismatch }

        private func property(_ key: Key) throws -> Any {
            guard let found = properties.first(where: { $0.label == key.stringValue }) else {
                throw PropertyDecoder.mismatch
            }
            return found.value
        }
    }

    private static let mismatch: AppError = AppError(
        "a rule of the audience reads a member that the input does not have")

    let value: Any
    let codingPath: [any CodingKey] = []
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    static func decode<Value: Decodable>(from value: Any) throws -> Value {
        try Value(from: PropertyDecoder(value: value))
    }

    func container<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(Container(properties: Mirror(reflecting: value).children))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Self.mismatch }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw Self.mismatch }
}
