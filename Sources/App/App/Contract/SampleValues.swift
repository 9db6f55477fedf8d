/// Makes up a value of any `Decodable` type, so that the decoding of a type that contains it can go on.
final class SampleValues {
    /// There is no sample, or a bound was reached.
    struct Unavailable: Error {}

    /// The names of built-in types, which no definition may have.
    static let leafNames: Set<String> = [
        "Bool", "Data", "Date", "Decimal", "Double", "Float", "Int", "Int8", "Int16", "Int32", "JSONValue", "String",
        "UInt", "UInt8", "UInt16", "UInt32", "URL", "UUID",
    ]
    /// The most values that one probe may ask for, including those of the types inside it.
    private static let maxRequests: Int = 10_000
    private static let maxDepth: Int = 32
    private static let maxGenericTypesInName: Int = 8

    private var known: [ObjectIdentifier: Any] = [:]
    private var inProgress: [ObjectIdentifier] = []
    private var requests: Int = 0

    /// Returns true for the later expansions of a type such as a `Nest<T>` that contains a `Nest<[T]>`.
    static func isNestedTooDeeply(_ type: any Any.Type) -> Bool {
        String(reflecting: type).utf8.count { $0 == UInt8(ascii: "<") } > maxGenericTypesInName
    }

    /// Decodes a type from samples, and returns what it has asked for. The parameters are those of `DecodingProbe`.
    func probe(_ type: any Decodable.Type, asCase name: String? = nil, omitting path: String? = nil) -> DecodingProbe {
        requests = 0
        let probe = DecodingProbe(samples: self, caseName: name, omitted: path)
        _ = probe.decode(type)
        return probe
    }

    func sample<Value: Decodable>(of type: Value.Type) throws -> Value {
        requests += 1
        guard requests <= Self.maxRequests else { throw Unavailable() }
        let id = ObjectIdentifier(type)
        // A failure is not remembered, because it can depend on the types that are in progress.
        guard let sample = known[id] ?? make(type), let value = sample as? Value else { throw Unavailable() }
        known[id] = sample
        return value
    }

    private func make<Value: Decodable>(_ type: Value.Type) -> Any? {
        // Validations reject zero and empty values more often than others.
        if type == String.self { return "1" }
        if let integer = type as? any BinaryInteger.Type { return integer.init(clamping: 1) as Any }
        if let leaf = TypeSchema.leaf(type) { return leaf.empty as Any }
        if let container = type as? any ContainerType.Type { return container.sample(from: self) as Any }
        if let example = type as? any SchemaExample.Type { return example.schemaExample as Any }
        if let first = TypeMetadata.cases(of: type).first { return first.value as Any }

        let id = ObjectIdentifier(type)
        guard !inProgress.contains(id), inProgress.count < Self.maxDepth, !Self.isNestedTooDeeply(type) else {
            return nil
        }
        inProgress.append(id)
        defer { inProgress.removeLast() }
        let caseNames: [String?] = TypeMetadata.isEnum(type) ? TypeMetadata.caseNames(of: type) : [nil]
        for name in caseNames {
            if let value = DecodingProbe(samples: self, caseName: name, omitted: nil).decode(type) {
                return value as Any
            }
        }
        return nil
    }
}

/// A generic type that a contract describes by its elements.
protocol ContainerType: Decodable {
    static func expression(in catalog: TypeCatalog) -> String
    static func sample(from samples: SampleValues) -> Self
}

protocol OptionalType {
    static var wrappedType: any Decodable.Type { get }
}

extension Array: ContainerType where Element: Decodable {
    static func expression(in catalog: TypeCatalog) -> String { "[\(catalog.expression(for: Element.self))]" }

    static func sample(from samples: SampleValues) -> [Element] { (try? [samples.sample(of: Element.self)]) ?? [] }
}

extension Set: ContainerType where Element: Decodable {
    static func expression(in catalog: TypeCatalog) -> String { [Element].expression(in: catalog) }
    static func sample(from samples: SampleValues) -> Set<Element> { Set([Element].sample(from: samples)) }
}

extension Dictionary: ContainerType where Key: Decodable, Value: Decodable {
    static func expression(in catalog: TypeCatalog) -> String {
        "[\(catalog.expression(for: Key.self)): \(catalog.expression(for: Value.self))]"
    }

    static func sample(from samples: SampleValues) -> [Key: Value] { [:] }
}

extension Optional: ContainerType, OptionalType where Wrapped: Decodable {
    static var wrappedType: any Decodable.Type { Wrapped.self }

    static func expression(in catalog: TypeCatalog) -> String { "\(catalog.expression(for: Wrapped.self))?" }
    static func sample(from samples: SampleValues) -> Wrapped? { nil }
}

/// A type whose key may be missing, although the property is no optional.
protocol OmissibleType {}

extension Nullable: ContainerType, OmissibleType where Wrapped: Decodable {
    static func expression(in catalog: TypeCatalog) -> String { Wrapped?.expression(in: catalog) }
    static func sample(from samples: SampleValues) -> Nullable<Wrapped> { Nullable(wrappedValue: nil) }
}

extension Patch: ContainerType, OmissibleType where Value: Decodable {
    static func expression(in catalog: TypeCatalog) -> String { "Patch<\(catalog.expression(for: Value.self))>" }
    static func sample(from samples: SampleValues) -> Patch<Value> { .absent }
}
