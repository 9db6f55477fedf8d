/// Skips over a gob value without decoding it, and registers the types that are defined inside it.
///
/// A gob stream is a sequence of messages. A type definition inside a value can end the current message, and the value
/// then continues in the next one. So `run` can stop there, and resume when the next message has arrived.
struct GobScanner {
    static let maxDepth = 100

    private enum Step {
        case value(Int)
        /// A top-level value, with its type ID. Gob puts a zero byte before such a value, unless it is a structure.
        case whole(Int)
        case fields(GobStructure, last: Int)
        case elements(Int, left: UInt64)
        case pairs(key: Int, value: Int, left: UInt64)
        /// Reads the ID of the concrete type inside an interface value. A definition of that type may precede the ID.
        case concrete
        /// Skips the length prefix of a further chunk of the same value. Gob splits a value into length-prefixed chunks
        /// when it has to send a type definition in the middle of it.
        case continued
    }

    private var steps: [Step]

    private init(_ step: Step) { steps = [step] }

    static func whole(_ id: Int) -> GobScanner { GobScanner(.whole(id)) }
    static func value(_ id: Int) -> GobScanner { GobScanner(.value(id)) }

    /// Advances `cursor` past the value. Returns false if the value continues in the next gob message.
    /// - Parameter isNew: true to add inline type definitions to `types`; false if an earlier scan has added them.
    mutating func run(
        _ cursor: inout GobCursor, _ types: inout GobTypes, isNew: Bool
    ) throws(GobMalformed) -> Bool {
        while let step = steps.popLast() {
            switch step {
            case .whole(let id):
                try Self.begin(id, &cursor, types)
                steps.append(.value(id))
            case .value(let id): try value(try types.type(id), &cursor)
            case .fields(let structure, var last):
                guard try cursor.next(&last, of: structure.fields.count) else { continue }
                steps.append(.fields(structure, last: last))
                steps.append(.value(structure.fields[last].type))
            case .elements(let id, let left):
                guard left > 0 else { continue }
                steps.append(.elements(id, left: left - 1))
                steps.append(.value(id))
            case .pairs(let key, let value, let left):
                guard left > 0 else { continue }
                steps.append(.pairs(key: key, value: value, left: left - 1))
                steps.append(.value(value))
                steps.append(.value(key))
            case .concrete:
                let id = try cursor.typeID()
                if id < 0 {
                    if isNew {
                        try types.define(-id, from: &cursor)
                    } else {
                        _ = try GobTypes.definition(&cursor)
                    }
                    steps.append(.continued)
                } else {
                    _ = try cursor.uint()
                    steps.append(.whole(id))
                }
            case .continued:
                guard cursor.remaining > 0 else {
                    steps.append(.continued)
                    return false
                }
                _ = try cursor.uint()
                steps.append(.concrete)
            }
            guard steps.count <= 3 * Self.maxDepth else { throw .tooDeep }
        }
        return true
    }

    /// Consumes the zero that precedes a top-level value other than a structure.
    static func begin(_ id: Int, _ cursor: inout GobCursor, _ types: GobTypes) throws(GobMalformed) {
        if case .structure = try types.type(id) { return }
        guard try cursor.uint() == 0 else { throw GobMalformed("missing zero before a non-struct value") }
    }

    private mutating func value(_ type: GobType, _ cursor: inout GobCursor) throws(GobMalformed) {
        switch type {
        case .bool, .int, .uint, .float: _ = try cursor.uint()
        case .complex:
            _ = try cursor.uint()
            _ = try cursor.uint()
        case .bytes, .string, .opaque: _ = try cursor.counted()
        case .list(let element, _): steps.append(.elements(element, left: try cursor.uint()))
        case .map(let key, let value): steps.append(.pairs(key: key, value: value, left: try cursor.uint()))
        case .structure(let structure): steps.append(.fields(structure, last: -1))
        case .interface:
            if try cursor.counted().count > 0 { steps.append(.concrete) }
        }
    }
}

extension GobMalformed {
    static let tooDeep = GobMalformed("nested deeper than \(GobScanner.maxDepth) levels")
}
