import ApusPrimitives

struct ProtobufShapes {
    // Safe: a shape never changes once it is built, so threads can share this pointer.
    private struct Known: @unchecked Sendable {
        let root: ProtobufField.Pointer
    }

    private static let known = Locked<[ObjectIdentifier: Known]>([:])

    /// Builds and caches the message layout (`ProtobufShape`) of `type`. Returns a synthetic field that points to the
    /// layout, so that the code for nested messages can also handle the top-level message.
    ///
    /// - Throws: `TypeSchema.Unknown` for a type without a schema, or with field numbers that protobuf does not allow.
    static func of(_ type: any Decodable.Type) throws(TypeSchema.Unknown) -> ProtobufField.Pointer {
        let id = ObjectIdentifier(type)
        if let known = known.withLock({ $0[id] }) { return known.root }
        var shapes = ProtobufShapes()
        let schema = try TypeSchema.of(type)
        let isOptional = type is any OptionalValue.Type
        let shape: ProtobufShape.Pointer
        if case .structure(let structure) = schema, !isOptional {
            shape = try shapes.message(structure)
        } else {
            shape = try shapes.box(schema, isOptional: isOptional)
        }
        let root = Self.keep(
            ProtobufField(
                name: shape.pointee.name, number: 0, form: .message, tag: 0, writesZero: true, isOptional: false,
                schema: schema, message: shape, element: nil, packed: nil))
        // If another thread has cached this type meanwhile, return the cached pointer, which may already be in use.
        return known.withLock {
            let kept = $0[id] ?? Known(root: root)
            $0[id] = kept
            return kept.root
        }
    }

    /// The enclosing structures, for resolving recursive references.
    private var enclosing: [(name: String, shape: UnsafeMutablePointer<ProtobufShape>)] = []

    private mutating func message(_ structure: TypeSchema.Structure) throws(TypeSchema.Unknown) -> ProtobufShape.Pointer
    {
        let shape = UnsafeMutablePointer<ProtobufShape>.allocate(capacity: 1)
        enclosing.append((structure.name, shape))
        defer { enclosing.removeLast() }
        var fields: [ProtobufField] = []
        for field in structure.fields {
            let isReserved = (19_000...19_999).contains(field.number)
            guard (1...536_870_911).contains(field.number), !isReserved else {
                throw .init(
                    place: "\(structure.name).\(field.name)",
                    reason: "protobuf has no field \(field.number); the numbers of coding keys begin at 1")
            }
            guard !fields.contains(where: { $0.number == field.number }) else {
                throw .init(place: "\(structure.name).\(field.name)", reason: "two fields are number \(field.number)")
            }
            if field.form.isPatch {
                fields.append(try patch(field))
            } else {
                fields.append(try self.field(field.name, field.number, field.schema, isOptional: field.isOptional))
            }
        }
        shape.initialize(to: ProtobufShape(name: structure.name, isBox: false, fields: fields))
        return ProtobufShape.Pointer(shape)
    }

    /// Describes a `Patch`. It is a box, which is missing if the patch is absent, and empty for null.
    ///
    /// The box is the same whether or not null is allowed, so that a field can become nullable without breaking clients.
    /// A list that rejects null is the exception, because other programs send an empty list as an empty box.
    private mutating func patch(_ field: TypeSchema.Field) throws(TypeSchema.Unknown) -> ProtobufField {
        let isList: Bool =
            switch field.schema {
            case .array, .dictionary: true
            default: false
            }
        let rejectsNull: Bool = field.form == .patch
        let box: ProtobufShape.Pointer = try box(
            field.schema, isOptional: !(isList && rejectsNull), requiresValue: rejectsNull && !isList)
        return ProtobufField(
            name: field.name, number: field.number, form: .message, tag: UInt32(field.number) << 3 | 2,
            writesZero: true,
            isOptional: true, schema: field.schema, message: box, element: nil, packed: nil)
    }

    private mutating func box(
        _ schema: TypeSchema, isOptional: Bool = false, requiresValue: Bool = false
    ) throws(TypeSchema.Unknown) -> ProtobufShape.Pointer {
        let field = try field("value", 1, schema, isOptional: isOptional)
        let name: String = (isOptional ? "Optional" : "") + schema.word + "Value"
        return Self.keep(ProtobufShape(name: name, isBox: true, requiresValue: requiresValue, fields: [field]))
    }

    private mutating func field(
        _ name: String, _ number: Int, _ schema: TypeSchema, isOptional: Bool = false, writesZero: Bool = false,
        hasTag: Bool = true
    ) throws(TypeSchema.Unknown) -> ProtobufField {
        var message: ProtobufShape.Pointer?
        var element: ProtobufField?
        var packed: ProtobufField?
        var own = schema
        let form: ProtobufField.Form
        switch schema {
        case .bool, .integer: form = .varint
        case .float: form = .fixed32
        case .double: form = .fixed64
        case .string, .decimal: form = .text
        case .bytes, .byteArray: form = .bytes
        case .date: form = .date
        case .nullable(let wrapped):
            return try field(name, number, wrapped, isOptional: isOptional, writesZero: writesZero, hasTag: hasTag)
        case .json:
            throw .init(
                place: (enclosing.last.map { "\($0.name)." } ?? "") + name,
                reason: "it is any JSON value, which protobuf does not have; give it a type of its own")
        case .enumeration(let enumeration): form = enumeration.rawValue == .string ? .text : .varint
        case .structure(let structure):
            form = .message
            message = try self.message(structure)
        case .reference(let name):
            form = .message
            guard let found = enclosing.last(where: { $0.name == name }) else {
                throw .init(place: name, reason: "it contains itself in a way that is not understood")
            }
            message = ProtobufShape.Pointer(found.shape)
        case .array(let inner):
            form = .repeated
            element = try item(name, number, inner)
            own = inner.nonNull
            if let wire = element?.wire, wire != 2 {
                packed = try field(name, number, inner, writesZero: true, hasTag: false)
            }
        case .dictionary(let key, let value):
            form = .map
            let entry = [try item("key", 1, key), try item("value", 2, value)]
            message = Self.keep(ProtobufShape(name: "\(name)Entry", isBox: false, fields: entry))
        }
        let wire = ProtobufField.wire(of: form)
        return ProtobufField(
            name: name, number: number, form: form, tag: hasTag ? UInt32(number) << 3 | UInt32(wire) : 0,
            writesZero: isOptional || writesZero, isOptional: isOptional, schema: own, message: message,
            element: element.map(Self.keep), packed: packed.map(Self.keep))
    }

    /// Describes an element of a list or map. An element that is itself a list or map is wrapped in a message.
    private mutating func item(
        _ name: String, _ number: Int, _ schema: TypeSchema
    ) throws(TypeSchema.Unknown) -> ProtobufField {
        switch schema {
        case .nullable(let wrapped): return try item(name, number, wrapped)
        case .array, .dictionary:
            let box = try box(schema)
            return ProtobufField(
                name: name, number: number, form: .message, tag: UInt32(number) << 3 | 2, writesZero: true,
                isOptional: false, schema: schema, message: box, element: nil, packed: nil)
        default: return try field(name, number, schema, writesZero: true)
        }
    }

    private static func keep<Value>(_ value: Value) -> UnsafePointer<Value> {
        let memory = UnsafeMutablePointer<Value>.allocate(capacity: 1)
        memory.initialize(to: value)
        return UnsafePointer(memory)
    }
}

protocol OptionalValue {}
extension Optional: OptionalValue {}

extension TypeSchema {
    /// The type's name as one word, such as `BoolList`. It is used in generated message names and in error messages.
    var word: String {
        switch self {
        case .bool: "Bool"
        case .integer(let bits, let isSigned): (isSigned ? "Int" : "UInt") + (bits == 64 ? "" : "\(bits)")
        case .float: "Float"
        case .double: "Double"
        case .string, .decimal: "String"
        case .bytes, .byteArray: "Bytes"
        case .date: "Date"
        case .json: "JSON"
        case .enumeration(let enumeration): enumeration.name
        case .structure(let structure): structure.name
        case .reference(let name): name
        case .nullable(let wrapped): wrapped.word
        case .array(let element): element.word + "List"
        case .dictionary(let key, let value): "\(key.word)\(value.word)Map"
        }
    }
}
