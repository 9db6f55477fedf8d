import Foundation

/// A primitive type with a fixed schema. The schemas of other types are found by observing their `init(from:)`.
protocol SchemaLeaf: Decodable {
    static var leafSchema: TypeSchema { get }
    static var empty: Self { get }
}

extension TypeSchema {
    /// Returns the schema and a placeholder value of a primitive type, such as `Int` or `Date`; nil for other types.
    package static func leaf(_ type: any Any.Type) -> (schema: TypeSchema, empty: any Decodable)? {
        // `JSONValue` is handled here instead of conforming to `SchemaLeaf`. If this module declared that conformance,
        // the check for breaking API changes would wrongly report the members of `JSONValue` as removed.
        if type == JSONValue.self { return (.json, JSONValue.null) }
        return (type as? any SchemaLeaf.Type).map { ($0.leafSchema, $0.empty) }
    }
}

extension SchemaLeaf where Self: FixedWidthInteger {
    static var leafSchema: TypeSchema { .integer(bits: bitWidth, isSigned: isSigned) }
    static var empty: Self { 0 }
}

extension Int: SchemaLeaf {}
extension Int8: SchemaLeaf {}
extension Int16: SchemaLeaf {}
extension Int32: SchemaLeaf {}
extension Int64: SchemaLeaf {}
extension UInt: SchemaLeaf {}
extension UInt8: SchemaLeaf {}
extension UInt16: SchemaLeaf {}
extension UInt32: SchemaLeaf {}
extension UInt64: SchemaLeaf {}

extension Bool: SchemaLeaf {
    static var leafSchema: TypeSchema { .bool }
    static var empty: Bool { false }
}

extension Float: SchemaLeaf {
    static var leafSchema: TypeSchema { .float }
    static var empty: Float { 0 }
}

extension Double: SchemaLeaf {
    static var leafSchema: TypeSchema { .double }
    static var empty: Double { 0 }
}

extension String: SchemaLeaf {
    static var leafSchema: TypeSchema { .string }
    static var empty: String { "" }
}

extension Data: SchemaLeaf {
    static var leafSchema: TypeSchema { .bytes }
    static var empty: Data { Data() }
}

extension Date: SchemaLeaf {
    static var leafSchema: TypeSchema { .date }
    static var empty: Date { Date(timeIntervalSince1970: 0) }
}

extension URL: SchemaLeaf {
    static var leafSchema: TypeSchema { .string }
    static var empty: URL { URL(filePath: "/") }
}

extension UUID: SchemaLeaf {
    static var leafSchema: TypeSchema { .string }
    static var empty: UUID { UUID(uuid: (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)) }
}

extension Decimal: SchemaLeaf {
    static var leafSchema: TypeSchema { .decimal }
    static var empty: Decimal { 0 }
}

/// A collection or optional. Its schema is computed from the schema of its element type.
protocol SchemaContainer: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema
    static var empty: Self { get }
}

extension Array: SchemaContainer where Element: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        if Element.self == UInt8.self { return .byteArray }
        return .array(try SchemaRecorder.schema(of: Element.self, within: around))
    }
    static var empty: [Element] { [] }
}

extension Set: SchemaContainer where Element: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        .array(try SchemaRecorder.schema(of: Element.self, within: around))
    }
    static var empty: Set<Element> { [] }
}

extension Dictionary: SchemaContainer where Key: Decodable, Value: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        let key = try SchemaRecorder.schema(of: Key.self, within: around).nonNull
        switch key {
        case .string, .integer:
            return .dictionary(key: key, value: try SchemaRecorder.schema(of: Value.self, within: around))
        default: throw TypeSchema.Unknown(place: "", reason: "the keys of a dictionary must be text or whole numbers")
        }
    }
    static var empty: [Key: Value] { [:] }
}

extension Optional: SchemaContainer where Wrapped: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        .nullable(try SchemaRecorder.schema(of: Wrapped.self, within: around).nonNull)
    }
    static var empty: Wrapped? { nil }
}

/// A type that changes how the enclosing type codes a field.
protocol SchemaMember: SchemaContainer {
    static func form(isNullable: Bool) -> TypeSchema.Field.Form
}

extension Nullable: SchemaContainer, SchemaMember where Wrapped: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        try Wrapped?.schema(within: around)
    }
    static var empty: Nullable<Wrapped> { Nullable(wrappedValue: nil) }
    static func form(isNullable: Bool) -> TypeSchema.Field.Form { .nullable }
}

extension Patch: SchemaContainer, SchemaMember where Value: Decodable {
    static func schema(within around: [SchemaRecorder]) throws(TypeSchema.Unknown) -> TypeSchema {
        try SchemaRecorder.schema(of: Value.self, within: around)
    }
    static var empty: Patch<Value> { .absent }
    static func form(isNullable: Bool) -> TypeSchema.Field.Form { isNullable ? .nullablePatch : .patch }
}
