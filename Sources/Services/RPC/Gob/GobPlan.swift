import ApusPrimitives

/// Describes how gob encodes a Swift type: its type IDs, their definitions, and its fields in wire order.
///
/// Type IDs are unique in the process, as in Go, so a value can be encoded without knowing which stream will carry it.
struct GobPlan: Sendable {
    enum Kind: Hashable, Sendable {
        case bool, int, uint, float, bytes, string, time, interface, structure
        /// A list. The associated value is the index of the element type in `GobPlan.nodes`.
        case list(Int)
        case map(key: Int, value: Int)
    }

    struct Node: Sendable {
        var kind: Kind
        let id: Int
        /// For a structure, the indices of its fields in `GobPlan.fields`.
        var fields = 0..<0
    }

    struct Field: Sendable {
        let name: String
        let node: Int
        /// Whether the field is optional. If so, a zero value is still sent, since an omitted field decodes as nil.
        let isOptional: Bool
    }

    /// The root type's node, followed by a node for each field, element, key and value that is nested in it.
    fileprivate(set) var nodes: [Node] = []
    fileprivate(set) var fields: [Field] = []
    fileprivate(set) var definitions: [UInt8] = []
    var id: Int { nodes[0].id }
    var containsInterface: Bool { nodes.contains { $0.kind == .interface } }

    init(_ schema: TypeSchema, nextID: inout Int) throws(TypeSchema.Unknown) {
        var builder = GobPlanBuilder(nextID: nextID)
        _ = try builder.add(schema)
        self = builder.plan
        nextID = builder.nextID
    }

    fileprivate init() {}

    // MARK: The process-wide cache

    private struct Known {
        /// The next unused type ID. IDs below the initial value belong to gob's built-in types and net/rpc's headers.
        var nextID = NetRPCHeader.firstFreeID
        var byType: [ObjectIdentifier: GobPlan] = [:]
        var byID: [Int: GobPlan] = [:]
    }

    private static let known = Locked(Known())

    /// Returns the cached plan for `type`, or builds one. Throws `TypeSchema.Unknown` if gob cannot encode the type.
    static func of(_ type: any Encodable.Type) throws -> GobPlan {
        let key = ObjectIdentifier(type)
        if let plan = known.withLock({ $0.byType[key] }) { return plan }
        guard let decodable = type as? any Decodable.Type else {
            throw TypeSchema.Unknown(place: "\(type)", reason: "it is not Decodable")
        }
        let schema = try TypeSchema.of(decodable)
        return try known.withLock { known in
            if let plan = known.byType[key] { return plan }
            let plan = try GobPlan(schema, nextID: &known.nextID)
            known.byType[key] = plan
            known.byID[plan.id] = plan
            return plan
        }
    }

    static func with(id: Int) -> GobPlan? { known.withLock { $0.byID[id] } }
}

private struct GobPlanBuilder {
    var plan = GobPlan()
    var nextID: Int
    /// The structures that are currently being added, outermost first. A recursive `.reference` is looked up here.
    private var enclosing: [(name: String, node: Int)] = []

    init(nextID: Int) { self.nextID = nextID }

    mutating func add(_ schema: TypeSchema) throws(TypeSchema.Unknown) -> Int {
        if schema == GoInterface.leafSchema { return add(.interface, GobTypes.interface) }
        switch schema {
        case .bool: return add(.bool, GobTypes.bool)
        case .integer(_, let isSigned): return add(isSigned ? .int : .uint, isSigned ? GobTypes.int : GobTypes.uint)
        case .float, .double: return add(.float, GobTypes.float)
        case .string, .decimal: return add(.string, GobTypes.string)
        case .bytes, .byteArray: return add(.bytes, GobTypes.bytes)
        case .enumeration(let enumeration): return try add(enumeration.rawValue)
        case .nullable(let wrapped): return try add(wrapped)
        case .date:
            let node = addDefined(.time)
            define(node, 4, "Time", [])
            return node
        case .json:
            throw TypeSchema.Unknown(
                place: enclosing.last?.name ?? "JSONValue",
                reason: "it has any JSON value, which gob does not have; GoInterface is any value of Go")
        case .array(let element):
            let node = addDefined(.list(0))
            let element = try add(element)
            plan.nodes[node].kind = .list(element)
            define(node, 1, "", [element])
            return node
        case .dictionary(let key, let value):
            let node = addDefined(.map(key: 0, value: 0))
            let (key, value) = (try add(key), try add(value))
            plan.nodes[node].kind = .map(key: key, value: value)
            define(node, 3, "", [key, value])
            return node
        case .structure(let structure): return try add(structure)
        case .reference(let name):
            guard let structure = enclosing.last(where: { $0.name == name }) else {
                throw TypeSchema.Unknown(place: name, reason: "it does not refer to an enclosing type")
            }
            return structure.node
        }
    }

    private mutating func add(_ kind: GobPlan.Kind, _ id: Int) -> Int {
        plan.nodes.append(.init(kind: kind, id: id))
        return plan.nodes.count - 1
    }

    private mutating func addDefined(_ kind: GobPlan.Kind) -> Int {
        defer { nextID += 1 }
        return add(kind, nextID)
    }

    private mutating func add(_ structure: TypeSchema.Structure) throws(TypeSchema.Unknown) -> Int {
        let node = addDefined(.structure)
        enclosing.append((structure.name, node))
        var fields: [GobPlan.Field] = []
        for field in structure.fields {
            fields.append(.init(name: field.name, node: try add(field.schema), isOptional: field.isOptional))
        }
        enclosing.removeLast()
        plan.nodes[node].fields = plan.fields.count..<plan.fields.count + fields.count
        plan.fields += fields
        var list: [UInt8] = []
        list.gob(uint: UInt64(fields.count))
        for field in fields { list.gob(GobNames.go(field.name), plan.nodes[field.node].id) }
        define(node, 2, structure.name, [], fields.isEmpty ? [] : [1] + list)
        return node
    }

    /// Appends the gob message that defines the type at `node` to `plan.definitions`. `kind` is gob's number for the
    /// kind of type: 1 for a slice, 2 for a struct, 3 for a map, or 4 for a type with its own encoding, such as a time.
    /// `parts` are the nodes of the key and element types. `rest` is a struct's encoded field list.
    private mutating func define(_ node: Int, _ kind: Int, _ name: String, _ parts: [Int], _ rest: [UInt8] = []) {
        var message: [UInt8] = []
        message.gob(int: Int64(-plan.nodes[node].id))
        message += [UInt8(kind + 1), 1]
        message.gob(name, plan.nodes[node].id)
        for part in parts {
            message.append(1)
            message.gob(int: Int64(plan.nodes[part].id))
        }
        message += rest + [0, 0]
        plan.definitions.gob(counted: message)
    }
}

extension [UInt8] {
    /// Appends a gob struct with two fields, a name and a type ID. An empty name is omitted.
    fileprivate mutating func gob(_ name: String, _ id: Int) {
        if name.isEmpty {
            append(2)
        } else {
            append(1)
            gob(name)
            append(1)
        }
        gob(int: Int64(id))
        append(0)
    }
}
