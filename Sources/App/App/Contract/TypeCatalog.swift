/// Names the types of a contract, and discovers how they are coded.
///
/// `TypeSchema` describes a type completely or not at all, as a protocol requires. A contract also needs enums with
/// associated values, and whatever can be learned of a type that validates its input.
final class TypeCatalog {
    /// Further types are listed as opaque. Only generic types that expand without end reach this number.
    static let maxTypes: Int = 2_000

    private let samples: SampleValues = SampleValues()
    private var names: [ObjectIdentifier: String] = [:]
    private var takenNames: Set<String> = []
    private var listed: [(name: String, type: any Decodable.Type)] = []

    /// Returns the expression by which a contract refers to a type, such as `[Seat]`.
    func expression(for type: any Decodable.Type) -> String {
        if let container = type as? any ContainerType.Type { return container.expression(in: self) }
        let leaf: TypeSchema? = TypeSchema.leaf(type)?.schema
        if case .integer(64, let isSigned)? = leaf { return isSigned ? "Int" : "UInt" }
        if leaf != nil || type == Int128.self || type == UInt128.self { return "\(type)" }
        if let name = names[ObjectIdentifier(type)] { return name }
        // The name of the module, and the address that stands for a private scope, differ between builds.
        let base: String = String(reflecting: type)
            .replacing(/\((unknown context at [^)]*\)\.|extension in [^)]*\):)/, with: "")
            .replacing(/(^|[<(\[ ])\w+\./) { $0.output.1 }
        var name: String = base
        var number: Int = 1
        while SampleValues.leafNames.contains(name) || !takenNames.insert(name).inserted {
            number += 1
            name = "\(base)#\(number)"
        }
        names[ObjectIdentifier(type)] = name
        listed.append((name, type))
        return name
    }

    /// Returns the definitions of all types that have been named, and of those that they contain, sorted by name.
    func definitions() -> [AppContract.Definition] {
        var definitions: [AppContract.Definition] = []
        while definitions.count < listed.count {
            let (name, type) = listed[definitions.count]
            var definition = AppContract.Definition(name: name)
            if definitions.count >= Self.maxTypes || SampleValues.isNestedTooDeeply(type) {
                definition.fields = []
                definition.opaque = "It is nested too deeply."
            } else if TypeSchema.isGenerated(type) {
                definition.fields = []
                definition.opaque = "Its fields are defined by a .proto file."
            } else if TypeMetadata.isEnum(type) {
                describeEnum(type, in: &definition)
            } else {
                describeStructure(type, in: &definition)
            }
            definitions.append(definition)
        }
        return definitions.sorted { $0.name < $1.name }
    }

    private func describeStructure(_ type: any Decodable.Type, in definition: inout AppContract.Definition) {
        let probe: DecodingProbe = samples.probe(type)
        if let value = probe.singleValue {
            definition.type = expression(for: value)
            if !probe.hasSucceeded { definition.opaque = "The values that it accepts are unknown." }
            return
        }
        var reads: [DecodingProbe.Read] = probe.reads
        if probe.hasSucceeded {
            // This finds `try? container.decode(…)`.
            for index in reads.indices where !reads[index].isOptional {
                reads[index].isOptional = samples.probe(type, omitting: reads[index].path).hasSucceeded
            }
            if probe.hasListedKeys { definition.opaque = "It looks for keys that it does not declare." }
        } else {
            let properties: [String: any Any.Type] = TypeMetadata.storedProperties(of: type)
            for (name, key) in probe.declaredKeys where !reads.contains(where: { $0.path == key.stringValue }) {
                guard let stored = (properties[name] ?? properties["_\(name)"]) as? any Decodable.Type else { continue }
                let wrapped: (any Decodable.Type)? = (stored as? any OptionalType.Type)?.wrappedType
                let isOptional: Bool = wrapped != nil || stored is any OmissibleType.Type
                reads.append(
                    .init(path: key.stringValue, number: key.intValue, type: wrapped ?? stored, isOptional: isOptional))
            }
            definition.opaque = "It did not decode from sample values, so fields may be missing or inexact."
        }
        definition.fields = reads.map { field($0) }
    }

    private func describeEnum<Value: Decodable>(_ type: Value.Type, in definition: inout AppContract.Definition) {
        let names: [String] = TypeMetadata.caseNames(of: type)
        let plain: [AppContract.Case] = TypeMetadata.cases(of: type).compactMap { name, value in
            guard let encodable = value as? any Encodable, let json = try? JSONCoding.encode(encodable),
                let coded = try? JSONCoding.decode(JSONValue.self, from: json)
            else { return nil }
            if case .object = coded { return nil }
            return coded == .string(name) ? AppContract.Case(name: name) : AppContract.Case(name: name, value: coded)
        }
        guard plain.isEmpty else {
            definition.cases = plain
            return
        }

        var cases: [AppContract.Case] = []
        if names.isEmpty { definition.opaque = "No cases were found." }
        for name in names {
            let probe: DecodingProbe = samples.probe(type, asCase: name)
            if let value = probe.singleValue {
                definition.type = expression(for: value)
                definition.opaque = "It chooses its case by hand from a single value."
                return
            }
            if !probe.hasSucceeded {
                definition.opaque = "Some cases did not decode from sample values, so their fields may be missing."
            }
            let key: String? = probe.caseKey == name ? nil : probe.caseKey
            cases.append(
                AppContract.Case(name: name, value: key.map { .string($0) }, fields: probe.reads.map { field($0) }))
        }
        definition.cases = cases
    }

    private func field(_ read: DecodingProbe.Read) -> AppContract.Field {
        AppContract.Field(
            name: read.path, type: expression(for: read.type), optional: read.isOptional ? true : nil,
            number: read.number)
    }
}
