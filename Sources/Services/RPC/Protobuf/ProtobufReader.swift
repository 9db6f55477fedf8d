import ApusPrimitives

/// Decodes protobuf messages. It keeps a stack with one `ProtobufSlot` for each field of every message being read.
final class ProtobufReader {
    private struct Memory {
        var slots: UnsafeMutablePointer<ProtobufSlot>
        var used = 0
        var capacity: Int
        var depth = 0
        /// The remaining memory budget for list elements, in bytes.
        var allowance: Int
    }

    /// The minimum memory budget, in bytes, for the decoded lists of one message. Decoding throws if the lists exceed
    /// their budget. This keeps a short message with many empty elements from becoming a huge Swift array.
    static let minimumAllowance = 64 << 20
    /// The memory budget for list elements is at least this multiple of the message's length.
    static let allowanceFactor = 16

    // Kept behind a pointer to avoid the exclusivity checks on class properties.
    private let memory: UnsafeMutablePointer<Memory>

    private init(_ count: Int) {
        let capacity = 64
        memory = .allocate(capacity: 1)
        memory.initialize(
            to: Memory(
                slots: .allocate(capacity: capacity), capacity: capacity,
                allowance: max(Self.minimumAllowance, Self.allowanceFactor * count)))
    }

    deinit {
        memory.pointee.slots.deallocate()
        memory.deallocate()
    }

    /// - Throws: `DecodingError` with the path of the field.
    static func read<Value: Decodable>(
        _ type: Value.Type, _ field: ProtobufField.Pointer, from bytes: UnsafeRawBufferPointer
    ) throws -> Value {
        guard bytes.count <= Int(Int32.max) else {
            throw DecodingError.invalid("it is longer than 2 GiB.")
        }
        let reader = ProtobufReader(bytes.count)
        let own = reader.push(ProtobufSlot(bits: 1))
        // A decoded value may keep its decoder, but the reader's stack points into `bytes`, which is valid only during
        // this call. Empty the stack on return, so that such a decoder cannot read through dangling pointers.
        defer { reader.memory.pointee.used = 0 }
        try reader.scan(bytes, field.pointee.message!)
        return try reader.fields(type, field, own)
    }

    // MARK: The stack

    private func push(_ slot: ProtobufSlot) -> Int {
        let index = memory.pointee.used
        reserve(1)
        memory.pointee.slots[index] = slot
        memory.pointee.used += 1
        return index
    }

    private func reserve(_ count: Int) {
        let needed = memory.pointee.used + count
        guard needed > memory.pointee.capacity else { return }
        let capacity = max(needed, memory.pointee.capacity * 2)
        let larger = UnsafeMutablePointer<ProtobufSlot>.allocate(capacity: capacity)
        larger.update(from: memory.pointee.slots, count: memory.pointee.used)
        memory.pointee.slots.deallocate()
        memory.pointee.slots = larger
        memory.pointee.capacity = capacity
    }

    @inline(__always)
    func slot(_ index: Int) -> ProtobufSlot {
        index < memory.pointee.used ? memory.pointee.slots[index] : ProtobufSlot()
    }

    @inline(__always)
    func charge(_ bytes: Int) throws {
        memory.pointee.allowance -= bytes
        if memory.pointee.allowance < 0 {
            throw DecodingError.invalid("the list has too many values.")
        }
    }

    // MARK: Messages

    /// Scans the message in `bytes`, and pushes one `ProtobufSlot` per field of `shape` onto the reader's stack.
    private func scan(_ bytes: UnsafeRawBufferPointer, _ shape: ProtobufShape.Pointer) throws {
        let fields = shape.pointee.fields
        reserve(fields.count)
        let slots = memory.pointee.slots + memory.pointee.used
        slots.initialize(repeating: ProtobufSlot(), count: fields.count)
        memory.pointee.used += fields.count
        var scanner = ProtobufScanner(bytes)
        do {
            while let next = try scanner.next() {
                guard let index = shape.pointee.index(of: next.number) else {
                    if let list = Self.emptyList(markedBy: next, in: shape), slots[list].count == 0 {
                        // The list is then present, and `each` finds no element in these bytes.
                        slots[list] = ProtobufSlot(from: next.start, to: scanner.position)
                    }
                    continue
                }
                let field = fields.baseAddress! + index
                if field.pointee.form.isMessage || field.pointee.form == .repeated {
                    let isPacked = field.pointee.packed != nil && next.wireType == field.pointee.packed!.pointee.wire
                    guard next.wireType == 2 || isPacked else { throw Self.misfit(field) }
                    if slots[index].count == 0 {
                        slots[index] = ProtobufSlot(from: next.start, to: scanner.position)
                    } else {
                        let first = slots[index].bytes.baseAddress!
                        slots[index].length = UInt32(scanner.position - first)
                        slots[index].count += 1
                    }
                } else {
                    guard next.wireType == field.pointee.wire else { throw Self.misfit(field) }
                    // The last occurrence of a field wins, but the string that it replaces must still be valid UTF-8.
                    if slots[index].count > 0, field.pointee.form == .text {
                        do {
                            _ = try String.read(slots[index], field)
                        } catch let error as DecodingError {
                            throw error.within(PathKey(field.pointee.name))
                        }
                    }
                    slots[index] = next.slot
                }
            }
        } catch let error as ProtobufError {
            throw error.error(shape)
        }
    }

    /// Returns the index of the list or map that `marker` declares to be empty; nil if it is any other unknown field.
    private static func emptyList(markedBy marker: ProtobufScanner.Field, in shape: ProtobufShape.Pointer) -> Int? {
        guard marker.number == ProtobufField.emptyListNumber, marker.wireType == 0,
            let index = Int(exactly: marker.slot.bits).flatMap(shape.pointee.index(of:))
        else { return nil }
        return [.repeated, .map].contains(shape.pointee.fields[index].form) ? index : nil
    }

    private static func misfit(_ field: ProtobufField.Pointer) -> DecodingError {
        .dataCorrupted(
            .init(
                codingPath: [PathKey(field.pointee.name)],
                debugDescription: "it is not written as \(field.pointee.schema.word)."))
    }

    /// Decodes a message whose fields have been pushed onto the reader's stack. `own` is the stack index of the message
    /// itself, and its fields start at `own + 1`.
    private func fields<Value: Decodable>(
        _ type: Value.Type, _ field: ProtobufField.Pointer, _ own: Int
    ) throws -> Value {
        let shape = field.pointee.message!
        guard shape.pointee.isBox else { return try Value(from: ProtobufDecoder(reader: self, field: field, own: own)) }
        if shape.pointee.requiresValue, slot(own + 1).count == 0 { throw DecodingError.invalid("it cannot be null.") }
        return try value(type, shape.pointee.fields.baseAddress!, slot(own + 1))
    }

    /// Pushes a nested message and its fields onto the reader's stack. `body` gets the stack index of the message.
    func message<Result>(
        _ slot: ProtobufSlot, _ field: ProtobufField.Pointer, _ body: (Int) throws -> Result
    ) throws -> Result {
        guard memory.pointee.depth < ProtobufWriter.maximumDepth else {
            throw DecodingError.dataCorrupted(
                .init(
                    codingPath: [],
                    debugDescription: "it is more than \(ProtobufWriter.maximumDepth) messages deep."))
        }
        memory.pointee.depth += 1
        let own = push(slot)
        defer {
            memory.pointee.depth -= 1
            memory.pointee.used = own
        }
        let shape = field.pointee.message!
        guard slot.count > 0 else {
            try scan(UnsafeRawBufferPointer(start: nil, count: 0), shape)
            return try body(own)
        }
        var scanner = ProtobufScanner(slot.bytes)
        guard slot.count > 1 else {
            try scan(try scanner.next()!.slot.bytes, shape)
            return try body(own)
        }
        // The message field occurs more than once. Protobuf merges the occurrences, so concatenate their contents.
        try charge(Int(slot.length))
        let joined = UnsafeMutableRawPointer.allocate(byteCount: Int(slot.length), alignment: 1)
        defer { joined.deallocate() }
        var count = 0
        while let next = try scanner.next() {
            guard next.number == field.pointee.number, let start = next.slot.bytes.baseAddress else { continue }
            try check(next.slot.bytes, shape)
            (joined + count).copyMemory(from: start, byteCount: Int(next.slot.length))
            count += Int(next.slot.length)
        }
        try scan(UnsafeRawBufferPointer(start: joined, count: count), shape)
        return try body(own)
    }

    /// A nested message can arrive in several parts, which are then concatenated. This checks that one part is complete
    /// by itself, since the next part's bytes could otherwise hide that it was truncated.
    private func check(_ part: UnsafeRawBufferPointer, _ shape: ProtobufShape.Pointer) throws {
        var scanner = ProtobufScanner(part)
        do {
            while try scanner.next() != nil {}
        } catch let error as ProtobufError {
            throw error.error(shape)
        }
    }

    // MARK: Values

    func value<Value: Decodable>(
        _ type: Value.Type, _ field: ProtobufField.Pointer, _ slot: ProtobufSlot
    ) throws -> Value {
        switch field.pointee.form {
        case .message: return try message(slot, field) { try fields(type, field, $0) }
        case .repeated, .map:
            if let list = type as? any ProtobufReadableList.Type {
                return try withUnsafeTemporaryAllocation(of: Value.self, capacity: 1) { memory in
                    try list.read(slot, field, self, into: UnsafeMutableRawPointer(memory.baseAddress!))
                    return memory.baseAddress!.move()
                }
            }
        default:
            return try ProtobufKnown.read(type, slot, field) { try single(type, field, slot) }
        }
        return try single(type, field, slot)
    }

    private func single<Value: Decodable>(
        _ type: Value.Type, _ field: ProtobufField.Pointer, _ slot: ProtobufSlot
    ) throws -> Value {
        let own = push(slot)
        defer { memory.pointee.used = own }
        return try Value(from: ProtobufDecoder(reader: self, field: field, own: own))
    }

    func each(
        _ slot: ProtobufSlot, _ field: ProtobufField.Pointer,
        _ body: (ProtobufSlot, ProtobufField.Pointer) throws -> Void
    ) throws {
        guard slot.count > 0 else { return }
        var index = 0
        do {
            var scanner = ProtobufScanner(slot.bytes)
            let element = field.pointee.element ?? field
            while let next = try scanner.next() {
                guard next.number == field.pointee.number else { continue }
                if next.wireType == 2, let packed = field.pointee.packed {
                    var values = ProtobufScanner(next.slot.bytes)
                    while let value = try values.nextPacked(wireType: packed.pointee.wire, number: next.number) {
                        try body(value.slot, packed)
                        index += 1
                    }
                } else {
                    let isMessage = element.pointee.form.isMessage
                    try body(isMessage ? ProtobufSlot(from: next.start, to: scanner.position) : next.slot, element)
                    index += 1
                }
            }
        } catch let error as ProtobufError {
            throw DecodingError.dataCorrupted(
                .init(codingPath: [PathKey(index)], debugDescription: error.reason))
        } catch let error as DecodingError {
            throw error.within(PathKey(index))
        }
    }
}
