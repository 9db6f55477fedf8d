import ApusPlacement
import ApusPrimitives

/// The hashes of a method's input and output schemas. A client and a server use protobuf field numbers only if their
/// hashes match, and otherwise identify fields by name.
///
/// The hashes cover the names, numbers and types of all fields, but not the names of the types themselves.
struct SchemaFingerprint: Equatable, Sendable {
    private struct Types: Hashable {
        let input: ObjectIdentifier
        let output: ObjectIdentifier
    }

    /// The constant that stands in for the hash of any protoc-generated message. Such messages have stable field
    /// numbers, so there is no mismatch to detect.
    static let generated: UInt64 = 0
    private static let known: Locked<[Types: SchemaFingerprint]> = Locked([:])

    let input: UInt64
    let output: UInt64

    static func of(_ input: any Any.Type, _ output: any Any.Type) -> SchemaFingerprint {
        let types = Types(input: ObjectIdentifier(input), output: ObjectIdentifier(output))
        if let fingerprint = known.withLock({ $0[types] }) { return fingerprint }
        let fingerprint = SchemaFingerprint(input: hash(of: input), output: hash(of: output))
        known.withLock { $0[types] = fingerprint }
        return fingerprint
    }

    /// Combines both schema hashes and the method's name into one hash. It uses FNV-1a, which does not allocate.
    func combined(with method: String) -> UInt64 {
        method.utf8.reduce(input &* 31 &+ output) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }

    private static func hash(of type: any Any.Type) -> UInt64 {
        let text: String
        switch FrameValue.coding(of: type) {
        case .generated: return generated
        case nil: text = TypeSchema.json.layout(within: [])
        case .shaped(let root):
            // An optional is encoded inside a wrapper message, so its hash must differ from that of the wrapped type.
            text = (type is any ExpressibleByNilLiteral.Type ? "?" : "") + root.pointee.schema.layout(within: [])
        }
        return XXHash64.hash(Array(text.utf8))
    }
}

extension RPCHandler {
    var fingerprint: SchemaFingerprint { .of(input, output) }
}

extension TypeSchema {
    /// Returns the text that is hashed for this schema. It lists everything that affects how a value is decoded.
    ///
    /// - Parameter around: the names of the enclosing structures. A recursive reference is written as an index into
    ///   this array.
    fileprivate func layout(within around: [String]) -> String {
        switch self {
        case .decimal: "Decimal"
        case .nullable(let wrapped): wrapped.layout(within: around)
        case .enumeration(let enumeration): enumeration.rawValue.word
        case .array(let element): "[\(element.layout(within: around))]"
        case .dictionary(let key, let value): "[\(key.word):\(value.layout(within: around))]"
        case .reference(let name): "^\(around.lastIndex(of: name) ?? 0)"
        case .structure(let structure): "{\(structure.fieldLayouts(within: around).joined(separator: ","))}"
        case .bool, .integer, .float, .double, .string, .bytes, .byteArray, .date, .json: word
        }
    }
}

extension TypeSchema.Structure {
    fileprivate func fieldLayouts(within around: [String]) -> [String] {
        fields.sorted { $0.number < $1.number }.map {
            "\($0.number) \($0.name)\($0.presenceLayout):\($0.schema.layout(within: around + [name]))"
        }
    }
}

extension TypeSchema.Field {
    /// A patch is encoded inside a wrapper message, whereas a nullable field is encoded like a plain one.
    fileprivate var presenceLayout: String {
        switch form {
        case .plain, .nullable: isOptional ? "?" : ""
        case .patch: "~"
        case .nullablePatch: "~?"
        }
    }
}
