import ApusObservability
import ApusPrimitives

extension ProtobufBuilder {
    mutating func time(_ number: Int, _ unixNanoseconds: Int64) { fixed64(number, UInt64(clamping: unixNanoseconds)) }

    mutating func packed(_ number: Int, _ values: [UInt64]) {
        begin(number, count: values.count * 8)
        for value in values { append(fixed: value) }
    }

    mutating func id(_ number: Int, _ trace: TraceContext.TraceID?) {
        if let trace { packed(number, [trace.high.byteSwapped, trace.low.byteSwapped]) }
    }

    mutating func id(_ number: Int, _ span: TraceContext.SpanID?) {
        if let span { packed(number, [span.value.byteSwapped]) }
    }

    mutating func attribute(_ number: Int, _ key: String, _ value: TelemetryAttribute.Value) {
        message(number) { pair in
            pair.string(1, key)
            pair.message(2) { any in
                switch value {
                case .string(let text): any.string(1, text)
                case .bool(let truth): any.varint(2, truth ? 1 : 0)
                case .integer(let integer): any.varint(3, UInt64(bitPattern: integer))
                case .double(let double): any.fixed64(4, double.bitPattern)
                }
            }
        }
    }

    mutating func attributes(_ number: Int, _ all: [TelemetryAttribute]) {
        for one in all { attribute(number, one.key, one.value) }
    }
}
