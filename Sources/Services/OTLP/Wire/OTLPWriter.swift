import ApusObservability
import ApusPrimitives

struct OTLPWriter {
    private var writer = ByteWriter()

    var bytes: [UInt8] { writer.bytes }

    mutating func varint(_ number: Int, _ value: UInt64) {
        tag(number, wire: 0)
        writer.writeVariable(value)
    }

    mutating func fixed(_ number: Int, _ value: UInt64) {
        tag(number, wire: 1)
        writer.write(value)
    }

    mutating func time(_ number: Int, _ unixNanoseconds: Int64) { fixed(number, UInt64(clamping: unixNanoseconds)) }

    mutating func string(_ number: Int, _ text: String) {
        block(number, count: text.utf8.count)
        writer.write(raw: text.utf8)
    }

    mutating func packed(_ number: Int, _ values: [UInt64]) {
        block(number, count: values.count * 8)
        for value in values { writer.write(value) }
    }

    mutating func id(_ number: Int, _ trace: TraceContext.TraceID?) {
        if let trace { packed(number, [trace.high.byteSwapped, trace.low.byteSwapped]) }
    }

    mutating func id(_ number: Int, _ span: TraceContext.SpanID?) {
        if let span { packed(number, [span.value.byteSwapped]) }
    }

    /// Writes a nested message. Its length is filled in afterwards, always in four bytes: varints may be padded.
    mutating func message(_ number: Int, _ body: (inout OTLPWriter) -> Void) {
        tag(number, wire: 2)
        writer.write(UInt32(0))
        let start = writer.bytes.count
        body(&self)
        let length = writer.bytes.count - start
        writer.withUnsafeMutableBytes { bytes in
            for index in 0..<4 {
                bytes[start - 4 + index] = UInt8(length >> (7 * index) & 0x7F) | (index < 3 ? 0x80 : 0)
            }
        }
    }

    mutating func attribute(_ number: Int, _ key: String, _ value: TelemetryAttribute.Value) {
        message(number) { pair in
            pair.string(1, key)
            pair.message(2) { any in
                switch value {
                case .string(let text): any.string(1, text)
                case .bool(let truth): any.varint(2, truth ? 1 : 0)
                case .integer(let integer): any.varint(3, UInt64(bitPattern: integer))
                case .double(let double): any.fixed(4, double.bitPattern)
                }
            }
        }
    }

    mutating func attributes(_ number: Int, _ all: [TelemetryAttribute]) {
        for one in all { attribute(number, one.key, one.value) }
    }

    private mutating func block(_ number: Int, count: Int) {
        tag(number, wire: 2)
        writer.writeVariable(UInt64(count))
    }

    private mutating func tag(_ number: Int, wire: Int) { writer.writeVariable(UInt64(number << 3 | wire)) }
}
