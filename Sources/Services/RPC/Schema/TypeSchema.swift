import ApusPrimitives

/// The structure of a `Codable` type, for protocols that need field numbers or type definitions.
public indirect enum TypeSchema: Hashable, Sendable {
    case bool
    /// - Parameter bits: 8, 16, 32 or 64.
    case integer(bits: Int, isSigned: Bool)
    case float
    case double
    case string
    /// `Data`, which is Base64 in JSON.
    case bytes
    /// An array of `UInt8`: an array of numbers in JSON, and like `bytes` elsewhere.
    case byteArray
    /// Foundation's `Date`.
    case date
    /// Foundation's `Decimal`: a number in JSON, text elsewhere.
    case decimal
    /// Any JSON value. Only JSON-based protocols support it. This is the schema of `JSONValue`. A type that decodes
    /// itself from an unkeyed container gets `.array(.json)`, because the element types cannot be inferred.
    case json
    /// An enumeration with raw values.
    case enumeration(Enumeration)
    case array(TypeSchema)
    /// - Parameter key: `.string` or `.integer`.
    case dictionary(key: TypeSchema, value: TypeSchema)
    case structure(Structure)
    /// A recursive reference to the innermost enclosing structure that has this name.
    case reference(String)
    /// An element of an array or a dictionary that may be null. A field tells that by its `form`.
    case nullable(TypeSchema)

    public struct Enumeration: Hashable, Sendable {
        public let name: String
        /// The schema of the raw values: `.string` or `.integer`.
        public let rawValue: TypeSchema
        /// The raw values of the cases, as text; empty if the enum is not `CaseIterable`.
        public let cases: [String]
        /// The Swift names of the cases, in the order of `cases`.
        public var names: [String] = []
    }

    public struct Structure: Hashable, Sendable {
        public let name: String
        /// The fields, in the order in which the type decodes them.
        public let fields: [Field]
        /// The outer types that this structure refers back to. If a `Folder` holds a `File` that has a `parent` folder,
        /// the set of `File` contains `Folder`. Fields store only the type's name, so `==` needs this set to tell
        /// `V1.Folder` from `V2.Folder`.
        var outerTypes: Set<ObjectIdentifier> = []

        /// Returns the field whose coding key has this name.
        public func field(named name: String) -> Field? { fields.first { $0.name == name } }
    }

    public struct Field: Hashable, Sendable {
        /// The way in which a field treats null.
        public enum Form: Hashable, Sendable {
            /// Null is never written. An optional field reads it like a missing one, and another field rejects it.
            case plain
            /// The field is always written, as null if it is nil. This is the form of a `@Nullable` property.
            case nullable
            /// A `Patch` that rejects null.
            case patch
            /// A `Patch` of an optional, for which null differs from a missing field.
            case nullablePatch

            var isPatch: Bool { self == .patch || self == .nullablePatch }
        }

        public let name: String
        /// The coding key's integer value, or else the field's position, starting at 1.
        public let number: Int
        /// The schema of the values other than null.
        public let schema: TypeSchema
        /// Whether the type can be decoded without this field.
        public let isOptional: Bool
        public internal(set) var form: Form = .plain
    }

    /// The error thrown when the schema of a type cannot be inferred.
    public struct Unknown: Error, Hashable, Sendable, CustomStringConvertible {
        /// The type or field that caused the error, such as `Order.lines`.
        public let place: String
        public let reason: String

        public var description: String { "no schema for \(place): \(reason)" }
    }

    /// The schema of the values other than null.
    var nonNull: TypeSchema { if case .nullable(let wrapped) = self { wrapped } else { self } }

    private static let known = Locked<[ObjectIdentifier: TypeSchema]>([:])

    /// Infers the schema of a type from its `Decodable` conformance, and caches it.
    ///
    /// Field numbers are the integer values of the coding keys (`enum CodingKeys: Int, CodingKey`). Without such keys,
    /// fields are numbered by position, so add new fields at the end to keep the existing numbers.
    ///
    /// - Throws: `Unknown` if inference fails. Inference calls `init(from:)` with placeholders such as "" and 0. If the
    ///   initializer rejects these, conform the type to `SchemaExample`.
    public static func of(_ type: any Decodable.Type) throws(Unknown) -> TypeSchema {
        let id = ObjectIdentifier(type)
        if let schema = known.withLock({ $0[id] }) { return schema }
        let schema = try SchemaRecorder.schema(of: type, within: []).nonNull
        known.withLock { $0[id] = schema }
        return schema
    }

    /// Like `of`, but includes the cases of enums that are not `CaseIterable`, and returns nil instead of throwing.
    package static func withAllCases(_ type: any Decodable.Type) -> TypeSchema? {
        SchemaRecorder.$findsAllCases.withValue(true) { try? SchemaRecorder.schema(of: type, within: []).nonNull }
    }
}

/// A type that supplies a valid example value, so that schemas can be inferred for it and for types that contain it.
/// Adopt this protocol if the type's `init(from:)` rejects empty values or reads from an unkeyed container.
public protocol SchemaExample: Decodable {
    static var schemaExample: Self { get }
}
