struct JSONMembersWriter<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: JSONWriter

    var codingPath: [any CodingKey] { [] }

    func encodeNil(forKey key: Key) throws { try writer.member(key.stringValue) { $0.writeNull() } }

    func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
        try writer.member(key.stringValue) { try JSONWriter.write(value, to: $0) }
    }

    // The most frequent types skip the generic paths, which are not specialised for them.

    func encode(_ value: String, forKey key: Key) throws { try writer.member(key.stringValue) { $0.write(value) } }
    func encode(_ value: Int, forKey key: Key) throws { try writer.member(key.stringValue) { $0.write(value) } }
    func encode(_ value: Int64, forKey key: Key) throws { try writer.member(key.stringValue) { $0.write(value) } }
    func encode(_ value: Bool, forKey key: Key) throws { try writer.member(key.stringValue) { $0.write(value) } }
    func encode(_ value: Double, forKey key: Key) throws { try writer.member(key.stringValue) { try $0.write(value) } }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Nested> { Self.elsewhere(writer).container(keyedBy: type) }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        Self.elsewhere(writer).unkeyedContainer()
    }

    func superEncoder() -> any Encoder { Self.elsewhere(writer) }
    func superEncoder(forKey key: Key) -> any Encoder { Self.elsewhere(writer) }

    /// Returns an encoder that discards its output, and forces the fallback to `JSONEncoder`.
    private static func elsewhere(_ writer: JSONWriter) -> JSONWriter { .discarding(writer.output) }
}

struct JSONElementsWriter: UnkeyedEncodingContainer {
    let output: JSONWriter.Output
    private(set) var count = 0

    var codingPath: [any CodingKey] { [] }

    init(output: JSONWriter.Output) {
        self.output = output
    }

    private mutating func separate() {
        // Checks the output rather than `count`, which copies of this container do not share.
        if output.text.bytes.last != UInt8(ascii: "[") { output.text.append(UInt8(ascii: ",")) }
        count += 1
    }

    mutating func encodeNil() throws {
        separate()
        output.writeNull()
    }

    mutating func encode<Value: Encodable>(_ value: Value) throws {
        separate()
        try JSONWriter.write(value, to: output)
    }

    mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) -> KeyedEncodingContainer<Nested> {
        JSONWriter.discarding(output).container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
        JSONWriter.discarding(output).unkeyedContainer()
    }

    mutating func superEncoder() -> any Encoder { JSONWriter.discarding(output) }
}

struct JSONSingleWriter: SingleValueEncodingContainer {
    let output: JSONWriter.Output

    var codingPath: [any CodingKey] { [] }

    func encodeNil() throws { output.writeNull() }

    func encode<Value: Encodable>(_ value: Value) throws { try JSONWriter.write(value, to: output) }
}
