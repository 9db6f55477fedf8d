package import ApusPrimitives

/// A value with a binary encoding, which logs, outboxes and RPC share. A released encoding never changes.
package protocol Packable {
    init(from reader: inout ByteReader) throws
    func pack(into writer: inout ByteWriter)
}

extension Packable {
    package init(packed bytes: [UInt8]) throws {
        var reader = ByteReader(bytes)
        try self.init(from: &reader)
    }

    package var packed: [UInt8] {
        var writer = ByteWriter()
        pack(into: &writer)
        return writer.bytes
    }
}

extension ByteWriter {
    mutating func pack(_ value: some Packable) { value.pack(into: &self) }

    package mutating func pack(_ first: some Packable, _ second: some Packable) {
        pack(first)
        pack(second)
    }

    mutating func pack(_ first: some Packable, _ second: some Packable, _ third: some Packable) {
        pack(first, second)
        pack(third)
    }
}

extension ByteReader {
    package mutating func unpack<Value: Packable>() throws -> Value { try Value(from: &self) }

    func malformed(expected: String) -> Malformed { Malformed(offset: offset, expected: expected) }

    /// Reads a count of elements, and checks it against the remaining bytes, since each element takes at least one.
    fileprivate mutating func count() throws -> Int {
        let count: Int = try unpack()
        guard (0...remaining).contains(count) else { throw malformed(expected: "\(count) elements") }
        return count
    }
}

extension Int: Packable {
    package init(from reader: inout ByteReader) throws { self = Int(try reader.readVariable(Int64.self)) }
    package func pack(into writer: inout ByteWriter) { writer.writeVariable(Int64(self)) }
}

extension Duration: Packable {
    package init(from reader: inout ByteReader) throws { self = .nanoseconds(try reader.unpack() as Int) }
    package func pack(into writer: inout ByteWriter) { writer.writeVariable(nanoseconds) }
}

extension String: Packable {
    package init(from reader: inout ByteReader) throws {
        self.init(decoding: try reader.read(raw: reader.count()), as: UTF8.self)
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(utf8.count)
        var text = self
        text.withUTF8 { writer.write(raw: $0) }
    }
}

extension Optional: Packable where Wrapped: Packable {
    package init(from reader: inout ByteReader) throws {
        self = try reader.unpack() == 0 ? nil : .some(Wrapped(from: &reader))
    }

    package func pack(into writer: inout ByteWriter) {
        if let self { writer.pack(1, self) } else { writer.pack(0) }
    }
}

extension Array: Packable where Element: Packable {
    package init(from reader: inout ByteReader) throws {
        self = []
        for _ in 0..<(try reader.count()) { append(try Element(from: &reader)) }
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(count)
        for element in self { writer.pack(element) }
    }
}

extension Dictionary: Packable where Key: Packable & Comparable, Value: Packable {
    package init(from reader: inout ByteReader) throws {
        self = [:]
        for _ in 0..<(try reader.count()) {
            let key = try Key(from: &reader)
            self[key] = try Value(from: &reader)
        }
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(count)
        guard count > 1 else {
            for (key, value) in self { writer.pack(key, value) }
            return
        }
        for (key, value) in sorted(by: { $0.key < $1.key }) { writer.pack(key, value) }
    }
}
