import ApusPrimitives

/// A decoder that infers a type's schema. It records each field that the type decodes, and supplies an empty value.
final class SchemaRecorder {
    private let type: any Decodable.Type
    private var name: String
    /// The recorders of the enclosing types, outermost first, for detecting recursion.
    private let around: [SchemaRecorder]
    private var fields: [TypeSchema.Field] = []
    /// The schema of a type that decodes from a single-value or unkeyed container; nil for a type with keyed fields.
    private var schema: TypeSchema?
    /// The type that is being decoded from the single-value container, if any.
    private var wrapped: (any Decodable.Type)?
    private var outerTypes: Set<ObjectIdentifier> = []
    /// The last key passed to `decodeNil`. If the type then decodes that key, the field is recorded as optional.
    fileprivate var mayBeNil: String?

    private init(_ type: any Decodable.Type, within around: [SchemaRecorder]) {
        (self.type, name, self.around) = (type, Self.name(of: type), around)
    }

    static func schema(
        of type: any Decodable.Type, within around: [SchemaRecorder]
    ) throws(TypeSchema.Unknown) -> TypeSchema {
        try learn(type, within: around, needsValue: false).0
    }

    @TaskLocal private static var hasMetClass: Locked<Bool>?
    /// Whether the schema also lists the cases of enums that are not `CaseIterable`. Keep it false when generating a
    /// `.proto` file, or fields of such enum types would change from integers to protobuf enums in that file.
    @TaskLocal static var findsAllCases: Bool = false

    /// Returns whether `type` and everything that it decodes are value types; false if that cannot be determined.
    static func hasOnlyValues(_ type: any Decodable.Type) -> Bool {
        let met = Locked(false)
        let schema = $hasMetClass.withValue(met) { try? Self.schema(of: type, within: []) }
        return schema != nil && !met.withLock { $0 }
    }

    /// Finds a type's schema by running its `init(from:)` on a fake decoder that records the requested fields. Also
    /// returns the resulting dummy value, which the `init(from:)` of an enclosing type needs in order to continue.
    private static func learn(
        _ type: any Decodable.Type, within around: [SchemaRecorder], needsValue: Bool = true
    ) throws(TypeSchema.Unknown) -> (TypeSchema, (any Decodable)?) {
        if type is AnyClass { hasMetClass?.withLock { $0 = true } }
        if let leaf = TypeSchema.leaf(type) { return (leaf.schema, leaf.empty) }
        if let type = type as? any SchemaContainer.Type { return (try type.schema(within: around), type.empty) }
        if let type = type as? any RawRepresentable.Type, let learned = enumeration(type) { return learned }
        if !needsValue, let index = around.lastIndex(where: { $0.type == type }) {
            // `type` contains itself, so refer to it by name. A single-value wrapper has no name in the schema, so use
            // the schema of the wrapped type instead. The `index` check prevents endless recursion when a wrapper
            // contains itself directly, such as a `Tree` that wraps `[Tree]`.
            if let wrapped = around[index].wrapped, index + 1 < around.count {
                return (try schema(of: wrapped, within: around), nil)
            }
            for inner in around[(index + 1)...] {
                inner.outerTypes.insert(ObjectIdentifier(type))
                // A `.reference` finds its type by name, and the innermost match wins. If `A.Node` contains `B.Node`,
                // rename `B.Node` to "NodeInner", so that a reference to "Node" still finds `A.Node`.
                if inner.name == around[index].name { inner.name += "Inner" }
            }
            return (.reference(around[index].name), nil)
        }
        let recorder = SchemaRecorder(type, within: around)
        do {
            let value = try recorder.record()
            return (recorder.result, value)
        } catch let error as TypeSchema.Unknown {
            throw TypeSchema.Unknown(place: "\(name(of: type)).\(error.place)", reason: error.reason)
        } catch {
            // `init(from:)` threw, so `recorder` may have missed some fields. Assume that a missed field is a class, so
            // that `type` is not wrongly reported as containing only value types.
            Self.hasMetClass?.withLock { $0 = true }
            let example = (type as? any SchemaExample.Type)?.schemaExample
            guard example != nil || recorder.schema == .array(.json) && !needsValue else {
                throw TypeSchema.Unknown(
                    place: name(of: type),
                    reason: "it does not decode from empty values; let it conform to SchemaExample")
            }
            return (recorder.result, example)
        }
    }

    /// Records the type's fields by running its `init(from:)`. During that call, the type may be renamed because an
    /// enclosing type has the same name. If so, records again, since recursive fields may still use the old name.
    private func record() throws -> any Decodable {
        let oldName: String = name
        let value: Result<any Decodable, any Error> = Result { try type.init(from: self) }
        guard name != oldName else { return try value.get() }
        (fields, mayBeNil) = ([], nil)
        return try record()
    }

    private var result: TypeSchema { schema ?? .structure(.init(name: name, fields: fields, outerTypes: outerTypes)) }

    /// Returns the schema and a sample value of a `RawRepresentable` type, or nil if they cannot be determined. The
    /// sample is a known case if possible, because `init(rawValue:)` may reject a placeholder such as 0 or "".
    private static func enumeration<Value: RawRepresentable>(_ type: Value.Type) -> (TypeSchema, (any Decodable)?)? {
        guard let rawType = TypeSchema.leaf(Value.RawValue.self) else { return nil }
        let listed: [Any]? = (type as? any CaseIterable.Type).map { allCases(of: $0) }
        let cases: [Any] = listed ?? (findsAllCases ? TypeMetadata.cases(of: type).map { $0.value as Any } : [])
        let first = cases.first as? Value ?? (rawType.empty as? Value.RawValue).flatMap(Value.init(rawValue:))
        guard let value = first ?? firstCase(of: type) else { return nil }
        let values = cases.compactMap { $0 as? Value }
        // Only an enum gets an enumeration schema. A `RawRepresentable` struct gets the schema of its raw value.
        let isEnumeration = Mirror(reflecting: value).displayStyle == .enum
        let schema = rawType.schema
        let enumeration = TypeSchema.Enumeration(
            name: name(of: type), rawValue: schema, cases: values.map { "\($0.rawValue)" },
            names: values.map { "\($0)" })
        return (isEnumeration ? .enumeration(enumeration) : schema, value as? any Decodable)
    }

    private static func allCases<Value: CaseIterable>(of type: Value.Type) -> [Any] { Array(type.allCases) }

    /// Returns the first case of a simple enum. Swift stores that case as zero, so this just zeroes the memory.
    private static func firstCase<Value>(of type: Value.Type) -> Value? {
        guard _isPOD(type), MemoryLayout<Value>.size <= 1 else { return nil }
        return withUnsafeTemporaryAllocation(of: Value.self, capacity: 1) { memory in
            UnsafeMutableRawBufferPointer(memory).initializeMemory(as: UInt8.self, repeating: 0)
            return memory[0]
        }
    }

    /// Returns the type's name as an identifier for other languages. For example, `Page<User>` becomes `Page_User`.
    static func name(of type: any Any.Type) -> String {
        let words = "\(type)".split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        return words.count > 1 ? words.joined(separator: "_") : String(words.first ?? "Value")
    }

    private func add(_ key: any CodingKey, _ type: any Decodable.Type, _ schema: TypeSchema, isOptional: Bool) {
        guard !fields.contains(where: { $0.name == key.stringValue }) else { return }
        let number = key.intValue ?? (fields.last?.number ?? 0) + 1
        let isNullable: Bool = schema != schema.nonNull
        // A generic property whose type turns out to be an optional is written as null too, but its key is required.
        let form: TypeSchema.Field.Form =
            (type as? any SchemaMember.Type)?.form(isNullable: isNullable) ?? (isNullable ? .nullable : .plain)
        fields.append(
            TypeSchema.Field(
                name: key.stringValue, number: number, schema: schema.nonNull, isOptional: isOptional || form.isPatch,
                form: form))
    }

    fileprivate func value<Value: Decodable>(_ type: Value.Type, for key: any CodingKey) throws -> Value {
        do throws(TypeSchema.Unknown) {
            let (schema, value) = try Self.learn(type, within: around + [self])
            add(key, type, schema, isOptional: mayBeNil == key.stringValue)
            return value as! Value
        } catch {
            throw error.within(key)
        }
    }

    fileprivate func optional(_ type: any Decodable.Type, for key: any CodingKey) throws {
        do throws(TypeSchema.Unknown) {
            add(key, type, try Self.schema(of: type, within: around + [self]), isOptional: true)
        } catch {
            throw error.within(key)
        }
    }

    fileprivate func single<Value: Decodable>(_ type: Value.Type) throws -> Value {
        wrapped = type
        defer { wrapped = nil }
        let (schema, value) = try Self.learn(type, within: around + [self])
        self.schema = schema
        return value as! Value
    }
}

extension TypeSchema.Unknown {
    fileprivate func within(_ key: any CodingKey) -> Self {
        .init(place: key.stringValue + (place.isEmpty ? "" : " (\(place))"), reason: reason)
    }
}

extension SchemaRecorder: Decoder {
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(Fields(recorder: self))
    }

    /// Records that the type is an array of arbitrary JSON values, and throws to end the recording. The element types
    /// cannot be found without real input.
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        schema = .array(.json)
        throw DecodingError.misfit([Never].self)
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer { SingleValue(recorder: self) }

    private struct Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let recorder: SchemaRecorder
        var codingPath: [any CodingKey] { [] }
        var allKeys: [Key] { [] }

        func contains(_ key: Key) -> Bool { true }
        func decodeNil(forKey key: Key) throws -> Bool {
            recorder.mayBeNil = key.stringValue
            return false
        }
        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            try recorder.value(type, for: key)
        }
        func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
            try absent(type, key)
        }
        // These overloads record each optional field as optional, and decode it as nil. Swift's default implementations
        // would call `decode` instead, and get a placeholder such as 0.
        func decodeIfPresent(_ type: Bool.Type, forKey key: Key) throws -> Bool? { try absent(type, key) }
        func decodeIfPresent(_ type: String.Type, forKey key: Key) throws -> String? { try absent(type, key) }
        func decodeIfPresent(_ type: Double.Type, forKey key: Key) throws -> Double? { try absent(type, key) }
        func decodeIfPresent(_ type: Float.Type, forKey key: Key) throws -> Float? { try absent(type, key) }
        func decodeIfPresent(_ type: Int.Type, forKey key: Key) throws -> Int? { try absent(type, key) }
        func decodeIfPresent(_ type: Int8.Type, forKey key: Key) throws -> Int8? { try absent(type, key) }
        func decodeIfPresent(_ type: Int16.Type, forKey key: Key) throws -> Int16? { try absent(type, key) }
        func decodeIfPresent(_ type: Int32.Type, forKey key: Key) throws -> Int32? { try absent(type, key) }
        func decodeIfPresent(_ type: Int64.Type, forKey key: Key) throws -> Int64? { try absent(type, key) }
        func decodeIfPresent(_ type: UInt.Type, forKey key: Key) throws -> UInt? { try absent(type, key) }
        func decodeIfPresent(_ type: UInt8.Type, forKey key: Key) throws -> UInt8? { try absent(type, key) }
        func decodeIfPresent(_ type: UInt16.Type, forKey key: Key) throws -> UInt16? { try absent(type, key) }
        func decodeIfPresent(_ type: UInt32.Type, forKey key: Key) throws -> UInt32? { try absent(type, key) }
        func decodeIfPresent(_ type: UInt64.Type, forKey key: Key) throws -> UInt64? { try absent(type, key) }

        private func absent<Value: Decodable>(_ type: Value.Type, _ key: Key) throws -> Value? {
            try recorder.optional(type, for: key)
            return nil
        }

        func nestedContainer<Nested: CodingKey>(
            keyedBy type: Nested.Type, forKey key: Key
        ) throws -> KeyedDecodingContainer<Nested> {
            throw TypeSchema.Unknown(place: key.stringValue, reason: "it is decoded by hand; give it a type of its own")
        }
        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
            throw TypeSchema.Unknown(place: key.stringValue, reason: "it is decoded by hand; give it a type of its own")
        }
        func superDecoder() throws -> any Decoder { recorder }
        func superDecoder(forKey key: Key) throws -> any Decoder { recorder }
    }

    private struct SingleValue: SingleValueDecodingContainer {
        let recorder: SchemaRecorder
        var codingPath: [any CodingKey] { [] }

        func decodeNil() -> Bool { false }
        func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try recorder.single(type) }
    }
}
