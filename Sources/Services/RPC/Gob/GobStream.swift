import ApusPrimitives
import NIOCore

/// A gob-encoded value, together with the type definitions that are needed to decode it later on any thread.
struct GobValue: Sendable {
    let id: Int
    /// The bytes after the type ID.
    fileprivate(set) var bytes: ByteBuffer
    fileprivate(set) var types: GobTypes

    /// - Throws: `GobMalformed`, `DecodingError`, or the type's own error.
    func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try bytes.withUnsafeReadableBytes { try GobReader.decode(type, id: id, from: $0, types) }
    }
}

struct GobInput {
    let maxBytes: Int
    private(set) var types = GobTypes()
    private var buffer = ByteBuffer()
    /// A value that has only partly arrived. Gob splits a value if it has to send a type definition in the middle.
    private var open: (value: GobValue, scanner: GobScanner, position: Int)?
    /// The cached results of `GobTypes.containsInterface`, by type ID. It is cleared when a message defines a new type.
    private var withInterfaces: [Int: Bool] = [:]

    init(maxBytes: Int) { self.maxBytes = maxBytes }

    mutating func append(_ bytes: ByteBuffer) {
        if buffer.readableBytes == 0 {
            buffer = bytes
        } else {
            // To keep the buffer small, drop the bytes that have been read once they are the larger part.
            if buffer.readerIndex > buffer.readableBytes { buffer = ByteBuffer(buffer: buffer.slice()) }
            buffer.writeImmutableBuffer(bytes)
        }
    }

    /// Returns the next complete value. After it throws, the stream cannot be read further.
    mutating func next() throws(GobMalformed) -> GobValue? {
        while let message = try nextMessage() {
            if open != nil {
                open!.value.bytes.writeImmutableBuffer(message.whole)
                guard open!.value.bytes.readableBytes <= maxBytes else { throw tooLong(maxBytes + 1) }
                if let value = try resume() { return value }
                continue
            }
            guard message.content.readableBytes > 0 else { continue }
            let (id, position) = try begin(message.content)
            guard id > 0 else { continue }
            var bytes = message.content
            bytes.moveReaderIndex(forwardBy: position)
            let value = GobValue(id: id, bytes: bytes.slice(), types: types)
            guard mayDefineTypes(id) else { return value }
            open = (value, .whole(id), 0)
            if let value = try resume() { return value }
        }
        return nil
    }

    /// Reads a message's type ID. If the message is a definition, registers it and returns the ID zero.
    private mutating func begin(_ content: ByteBuffer) throws(GobMalformed) -> (id: Int, position: Int) {
        var types = GobTypes()
        // Move `self.types` into a local variable instead of copying it, to avoid a copy-on-write in `define`.
        swap(&types, &self.types)
        defer { swap(&types, &self.types) }
        let result = content.withCursor { (cursor) throws(GobMalformed) in
            let id = try cursor.typeID()
            guard id < 0 else { return (id, cursor.position) }
            try types.define(-id, from: &cursor)
            guard cursor.remaining == 0 else { throw GobMalformed("bytes after the definition of a type") }
            return (0, cursor.position)
        }
        let (id, position) = try result.get()
        if id == 0 { withInterfaces = [:] }
        return (id, position)
    }

    private mutating func mayDefineTypes(_ id: Int) -> Bool {
        if id < GobTypes.firstID { return id == GobTypes.interface }
        if let known = withInterfaces[id] { return known }
        // Ignore an undefined type here, because decoding the value will report it.
        guard (try? types.type(id)) != nil else { return false }
        let result = types.containsInterface(id)
        withInterfaces[id] = result
        return result
    }

    private mutating func resume() throws(GobMalformed) -> GobValue? {
        var (value, scanner, position) = open!
        // The scanner may add type definitions. Take the table out of `self`, so that adding them does not copy it.
        var types = GobTypes()
        swap(&types, &self.types)
        let result = value.bytes.withCursor { (cursor) throws(GobMalformed) in
            cursor.position = position
            defer { position = cursor.position }
            let isWhole = try scanner.run(&cursor, &types, isNew: true)
            if isWhole, cursor.remaining > 0 { throw GobMalformed("\(cursor.remaining) bytes after the value") }
            return isWhole
        }
        self.types = types
        let isWhole = try result.get()
        open = isWhole ? nil : (value, scanner, position)
        value.types = types
        return isWhole ? value : nil
    }

    /// Returns the next gob message: `content` excludes the length prefix, and `whole` includes it.
    private mutating func nextMessage() throws(GobMalformed) -> (content: ByteBuffer, whole: ByteBuffer)? {
        guard let first = buffer.getInteger(at: buffer.readerIndex, as: UInt8.self) else { return nil }
        let width = first < 0x80 ? 1 : 257 - Int(first)
        guard width <= 9 else { throw GobMalformed("a length of \(width - 1) bytes") }
        guard buffer.readableBytes >= width else { return nil }
        var length = UInt64(first)
        if width > 1 {
            length = 0
            for byte in buffer.viewBytes(at: buffer.readerIndex + 1, length: width - 1)! {
                length = length << 8 | UInt64(byte)
            }
        }
        guard length <= UInt64(maxBytes) else { throw tooLong(length) }
        guard buffer.readableBytes >= width + Int(length) else { return nil }
        let whole = buffer.readSlice(length: width + Int(length))!
        return (whole.getSlice(at: whole.readerIndex + width, length: Int(length))!, whole)
    }

    private func tooLong(_ length: some BinaryInteger) -> GobMalformed {
        GobMalformed("a value of \(length) bytes; the limit is \(maxBytes)")
    }
}

extension ByteBuffer {
    /// Runs `body` on the readable bytes. Returns a `Result`, because `withUnsafeReadableBytes` has no typed throws.
    func withCursor<Result>(
        _ body: (inout GobCursor) throws(GobMalformed) -> Result
    ) -> Swift.Result<Result, GobMalformed> {
        withUnsafeReadableBytes { bytes in
            var cursor = GobCursor(bytes)
            do throws(GobMalformed) {
                return .success(try body(&cursor))
            } catch {
                return .failure(error)
            }
        }
    }
}

struct GobOutput {
    private var defined: Set<Int> = []
    /// The IDs of the types that contain a Go interface. An interface may hold any type in `GoInterface.registry`, so
    /// the stream must define all registered types before it sends a value that contains an interface.
    private var withInterfaces: Set<Int> = []
    /// The number of types in `GoInterface.registry` that this stream has already defined.
    private var registered = 0

    /// Writes `value`, which `GobWriter` encoded, preceded by any type definitions that the stream has not yet sent.
    mutating func append(_ value: ByteBuffer, to output: inout ByteBuffer) {
        let id = value.withCursor { (cursor) throws(GobMalformed) in try cursor.typeID() }
        if case .success(GobTypes.interface) = id {
            defineRegistered(to: &output)
        } else if case .success(let id) = id, id >= GobTypes.firstID {
            if !defined.contains(id), let plan = GobPlan.with(id: id) {
                define(plan, to: &output)
                if plan.containsInterface { withInterfaces.insert(id) }
            }
            if withInterfaces.contains(id) { defineRegistered(to: &output) }
        }
        output.writeGob(length: value.readableBytes)
        output.writeImmutableBuffer(value)
    }

    private mutating func define(_ plan: GobPlan, to output: inout ByteBuffer) {
        guard defined.insert(plan.id).inserted else { return }
        output.writeBytes(plan.definitions)
    }

    private mutating func defineRegistered(to output: inout ByteBuffer) {
        let types = GoInterface.registry.withLock { $0.types }
        for type in types[min(registered, types.count)...] {
            if let plan = try? GobPlan.of(type) { define(plan, to: &output) }
        }
        registered = types.count
    }
}

extension ByteBuffer {
    mutating func writeGob(length: Int) {
        if length < 0x80 {
            writeInteger(UInt8(length))
        } else {
            var bytes: [UInt8] = []
            bytes.gob(uint: UInt64(length))
            writeBytes(bytes)
        }
    }
}
