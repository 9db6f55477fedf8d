import ApusPrimitives

/// Encodes one value as the content of a gob message: its type ID, then its bytes.
///
/// A writer encodes only one value at a time, so Swift's exclusivity checks are turned off for speed.
final class GobWriter {
    @exclusivity(unchecked) var bytes: [UInt8] = []
    let plan: GobPlan
    /// The state of the innermost `encode(to:)` in progress.
    @exclusivity(unchecked) private var frame: Frame
    /// The fields written so far in the structures that are still being encoded. `sortFields` uses these entries.
    /// `start` is the offset in `bytes` of the field's header, and `value` is the offset of the field's value.
    @exclusivity(unchecked) private var spans: [(field: Int, start: Int, value: Int)] = []
    @exclusivity(unchecked) private var depth = 0

    private struct Frame {
        let node: Int
        let fields: Range<Int>
        let firstSpan: Int
        var last = -1
        /// The index of the field that should be written next. It is tried first, which avoids a search by name.
        var expected = 0
        var isOrdered = true
        /// Whether `encode(to:)` has written the value through a single-value container instead of as fields.
        var isWritten = false
    }

    private init(_ plan: GobPlan) {
        self.plan = plan
        frame = Frame(node: 0, fields: 0..<0, firstSpan: 0)
        bytes.reserveCapacity(128)
        spans.reserveCapacity(16)
    }

    /// - Throws: `TypeSchema.Unknown`, `EncodingError`, or the type's own error.
    static func encode<Value: Encodable>(_ value: Value) throws -> [UInt8] {
        try encode(value, GobPlan.of(Value.self))
    }

    static func encode<Value: Encodable>(_ value: Value, _ plan: GobPlan) throws -> [UInt8] {
        let writer = GobWriter(plan)
        writer.bytes.gob(int: Int64(plan.id))
        try writer.whole(value)
        return writer.bytes
    }

    /// Writes a top-level value. The gob format requires a zero byte before it, unless it is a structure.
    private func whole<Value: Encodable>(_ value: Value) throws {
        if plan.nodes[0].kind != .structure { bytes.append(0) }
        try write(value, 0)
    }

    // MARK: Values

    func write<Value: Encodable>(_ value: Value, _ node: Int) throws {
        switch plan.nodes[node].kind {
        case .structure: break
        case .interface:
            if let interface = value as? GoInterface { return try write(interface) }
        case .list(let element):
            if let list = value as? any GobWritableList { return try list.write(self, element) }
        case .map(let key, let element):
            if let map = value as? any GobWritableMap { return try map.write(self, key, element) }
        case let kind:
            if let bytes = value as? [UInt8] { return self.bytes.gob(counted: bytes) }
            if let scalar = value as? any GobScalar { return try scalar.write(self, kind) }
        }
        try writingItself(value, node)
    }

    private func writingItself<Value: Encodable>(_ value: Value, _ node: Int) throws {
        guard depth < GobScanner.maxDepth else { throw error(value, "\(GobMalformed.tooDeep)") }
        depth += 1
        let outer = frame
        frame = Frame(node: node, fields: plan.nodes[node].fields, firstSpan: spans.count)
        defer {
            depth -= 1
            spans.removeLast(spans.count - frame.firstSpan)
            frame = outer
        }
        let start = bytes.count
        try value.encode(to: self)
        if frame.isWritten { return }
        guard plan.nodes[node].kind == .structure else { throw error(value, "it encodes nothing") }
        if !frame.isOrdered { sortFields(from: start) }
        bytes.append(0)
    }

    /// Writes an interface: the registered name of its type, the type ID, the length and the value.
    private func write(_ interface: GoInterface) throws {
        guard let value = interface.value else { return bytes.append(0) }
        guard let name = GoInterface.registry.withLock({ $0.names[ObjectIdentifier(type(of: value))] }) else {
            throw error(value, "the type \(type(of: value)) is not registered: GoInterface.register")
        }
        bytes.gob(name)
        try writeConcrete(value)
    }

    private func writeConcrete<Value: Encodable>(_ value: Value) throws {
        let writer = GobWriter(try GobPlan.of(Value.self))
        guard depth < GobScanner.maxDepth else { throw error(value, "\(GobMalformed.tooDeep)") }
        writer.depth = depth + 1
        try writer.whole(value)
        bytes.gob(int: Int64(writer.plan.id))
        bytes.gob(counted: writer.bytes)
    }

    func error(_ value: Any, _ reason: String) -> EncodingError {
        .invalidValue(value, .init(codingPath: [], debugDescription: reason))
    }

    // MARK: For the encoding containers

    func single<Value: Encodable>(_ value: Value) throws {
        try write(value, frame.node)
        frame.isWritten = true
    }

    /// Writes a field of the current structure. Omits a zero value, unless the field is optional, a structure or a map.
    @inline(__always)
    func field(_ name: String, _ write: (_ node: Int) throws -> Void) throws {
        var field = frame.expected
        if field >= frame.fields.count || plan.fields[frame.fields.lowerBound + field].name != name {
            guard let found = frame.fields.firstIndex(where: { plan.fields[$0].name == name }) else {
                throw error(name, "a field that the type does not decode: \(name)")
            }
            field = found - frame.fields.lowerBound
        }
        frame.expected = field + 1
        let start = bytes.count
        if field <= frame.last { frame.isOrdered = false }
        bytes.gob(uint: UInt64(max(field - frame.last, 1)))
        let value = bytes.count
        let (node, isOptional) = (
            plan.fields[frame.fields.lowerBound + field].node, plan.fields[frame.fields.lowerBound + field].isOptional
        )
        try write(node)
        if bytes.count == value + 1, bytes[value] == 0, !isOptional, plan.nodes[node].kind.omitsZero {
            bytes.removeLast(bytes.count - start)
            return
        }
        spans.append((field, start, value))
        frame.last = max(field, frame.last)
    }

    /// Sorts the written fields by index, as gob requires. If a field was encoded twice, the last value wins.
    private func sortFields(from start: Int) {
        let written = spans[frame.firstSpan...]
        let ends = written.dropFirst().map(\.start) + [bytes.count]
        var values: [Int: Range<Int>] = [:]
        for (entry, end) in zip(written, ends) { values[entry.field] = entry.value..<end }
        let source = bytes
        bytes.removeLast(bytes.count - start)
        var last = -1
        for field in values.keys.sorted() {
            bytes.gob(uint: UInt64(field - last))
            bytes += source[values[field]!]
            last = field
        }
    }
}

extension GobPlan.Kind {
    /// Whether Go omits a zero value of this kind. It does so for all kinds except structures and maps.
    fileprivate var omitsZero: Bool {
        switch self {
        case .structure, .map: false
        default: true
        }
    }
}
