import ApusPrimitives

/// A Go interface value, which holds any type that both sides have registered under the same name.
///
///     GoInterface.register(Circle.self, as: "main.Circle")
///     struct Drawing: Codable { var shapes: [GoInterface] }
///
/// Numbers, `bool`, `string`, `[]byte` and slices of these are preregistered. Protocols other than gob encode only
/// `value`, without its type name.
public struct GoInterface: Codable, Sendable {
    /// The concrete value, or nil for a nil Go interface.
    public let value: (any Codable & Sendable)?

    public init(_ value: (any Codable & Sendable)?) { self.value = value }

    /// Registers a type under a name, as Go's `gob.RegisterName` does. Register the type before the first call that
    /// sends or receives it. If a name or a type is registered twice, the first registration wins.
    ///
    /// - Parameter name: the package path and type name, such as "main.Circle" or "example.org/shapes.Circle".
    public static func register<Value: Codable & Sendable>(_ type: Value.Type, as name: String) {
        registry.withLock { $0.add(type, name) }
    }

    /// Ignores the input and sets `value` to nil, because formats such as JSON do not say which type to decode.
    ///
    /// The gob decoder does know the type, and decodes a non-nil Go interface without calling this initializer.
    public init(from decoder: any Decoder) throws { value = nil }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        guard let value else { return try container.encodeNil() }
        try container.encode(value)
    }

    struct Registry: Sendable {
        typealias Read = @Sendable (GobReader, Int) throws -> any Codable & Sendable

        fileprivate(set) var readers: [String: Read] = [:]
        fileprivate(set) var names: [ObjectIdentifier: String] = [:]
        fileprivate(set) var types: [any (Codable & Sendable).Type] = []

        fileprivate mutating func add<Value: Codable & Sendable>(_ type: Value.Type, _ name: String) {
            readers[name] = readers[name] ?? { try $0.value(type, of: $1) }
            guard names[ObjectIdentifier(type)] == nil else { return }
            names[ObjectIdentifier(type)] = name
            types.append(type)
        }

        fileprivate mutating func add<Value: Codable & Sendable>(basic type: Value.Type, _ name: String) {
            add(type, name)
            add([Value].self, "[]\(name)")
        }

        static let basic: Registry = {
            var registry = Registry()
            registry.add([UInt8].self, "[]uint8")
            registry.add(basic: Int.self, "int")
            registry.add(basic: Int8.self, "int8")
            registry.add(basic: Int16.self, "int16")
            registry.add(basic: Int32.self, "int32")
            registry.add(basic: Int64.self, "int64")
            registry.add(basic: UInt.self, "uint")
            registry.add(UInt8.self, "uint8")
            registry.add(basic: UInt16.self, "uint16")
            registry.add(basic: UInt32.self, "uint32")
            registry.add(basic: UInt64.self, "uint64")
            registry.add(basic: Float.self, "float32")
            registry.add(basic: Double.self, "float64")
            registry.add(basic: Bool.self, "bool")
            registry.add(basic: String.self, "string")
            return registry
        }()
    }

    static let registry = Locked(Registry.basic)

    static func read(_ reader: GobReader, _ id: Int, named name: String) throws -> GoInterface {
        guard let read = registry.withLock({ $0.readers[name] }) else {
            throw DecodingError.invalid("the type \(name.prefix(100)) is not registered.")
        }
        return GoInterface(try read(reader, id))
    }
}

extension GoInterface: SchemaLeaf {
    /// A placeholder schema, because `TypeSchema` has no case for a Go interface.
    static let leafSchema = TypeSchema.structure(.init(name: "interface", fields: []))
    static var empty: GoInterface { GoInterface(nil) }
}
