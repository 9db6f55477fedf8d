import ApusPrimitives

/// The shape of a `Codable` type: what wires need that have numbers, or types that are described before a value.
public indirect enum TypeSchema: Hashable, Sendable {
    case bool
    /// - Parameter bits: 8, 16, 32 or 64.
    case integer(bits: Int, isSigned: Bool)
    case float
    case double
    case string
    /// `Data`, or an array of `UInt8`.
    case bytes
    /// Foundation's `Date`.
    case date
    /// Foundation's `Decimal`: a number in JSON, text elsewhere.
    case decimal
    /// `JSONValue`, and the elements of a list that a type decodes by hand. Only wires with JSON have it.
    case json
    /// An enumeration with raw values.
    case enumeration(Enumeration)
    case array(TypeSchema)
    /// - Parameter key: `.string` or `.integer`.
    case dictionary(key: TypeSchema, value: TypeSchema)
    case structure(Structure)
    /// A structure that contains itself, by name: it is one of those around this place.
    case reference(String)

    public struct Enumeration: Hashable, Sendable {
        public let name: String
        /// `.string` or `.integer`.
        public let rawValue: TypeSchema
        /// The raw values, as text; empty if the type does not list them (`CaseIterable`).
        public let cases: [String]
        /// What the cases are called in Swift, in the order of `cases`.
        public var names: [String] = []
    }

    public struct Structure: Hashable, Sendable {
        public let name: String
        /// In the order in which the type decodes them.
        public let fields: [Field]

        /// The field of a coding key.
        public func field(named name: String) -> Field? { fields.first { $0.name == name } }
    }

    public struct Field: Hashable, Sendable {
        public let name: String
        /// From 1: the key's integer value, or the field's place.
        public let number: Int
        public let schema: TypeSchema
        public let isOptional: Bool
    }

    /// A type that a schema cannot be learned from.
    public struct Unknown: Error, Hashable, Sendable, CustomStringConvertible {
        /// Such as `Order.lines`.
        public let place: String
        public let reason: String

        public var description: String { "no schema for \(place): \(reason)" }
    }

    private static let known = Locked<[ObjectIdentifier: TypeSchema]>([:])

    /// Learns the shape of a type from its own decoding, once for each type.
    ///
    /// Numbers of fields are the integer values of their coding keys (`enum CodingKeys: Int, CodingKey`), else their places, so that new
    /// fields belong at the end.
    ///
    /// - Throws: `Unknown` for a type that does not decode without valid input and has no `SchemaExample`.
    public static func of(_ type: any Decodable.Type) throws(Unknown) -> TypeSchema {
        let id = ObjectIdentifier(type)
        if let schema = known.withLock({ $0[id] }) { return schema }
        let schema = try SchemaRecorder.schema(of: type, within: [])
        known.withLock { $0[id] = schema }
        return schema
    }

    /// Is like `of`, with the cases of enums that are not `CaseIterable`, and returns nil instead of throwing.
    package static func withAllCases(_ type: any Decodable.Type) -> TypeSchema? {
        SchemaRecorder.$findsAllCases.withValue(true) { try? SchemaRecorder.schema(of: type, within: []) }
    }
}

/// A type that checks its input while it decodes, or decodes a list by hand: the example lets its schema, and that of types with such a
/// field, be learned.
public protocol SchemaExample: Decodable {
    static var schemaExample: Self { get }
}
