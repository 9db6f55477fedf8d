import ApusObservability
import ApusPrimitives

/// The IDs of the tracing span that the gateway creates for a request.
///
/// The IDs are sent to the service in the `traceparent` header only if telemetry is on. With telemetry off, the gateway
/// still creates them for a request that has no `traceparent`, because logs and error responses need a trace ID.
struct NewTrace {
    private let high, low, span: UInt64
    /// The parent span's ID; 0 for none.
    private let caller: UInt64
    private let isSampled, isRandom: Bool

    init(under caller: TraceContext? = nil, using random: inout SeededRandom) {
        (high, low) = caller.map { ($0.traceID.high, $0.traceID.low) } ?? (random.next(), random.next() | 1)
        (span, self.caller) = (random.next() | 1, caller?.spanID.value ?? 0)
        (isSampled, isRandom) = (caller?.isSampled ?? TelemetryRecorder.samples(low), caller?.isRandom ?? false)
    }

    var context: TraceContext {
        TraceContext(
            traceID: .init(high: high, low: low)!, spanID: .init(span)!, parentSpanID: .init(caller),
            isSampled: isSampled, isRandom: isRandom)
    }

    /// Writes the value of the W3C `traceparent` header: version, trace ID, span ID and flags, in hexadecimal.
    func write(to out: inout HeadWriter) {
        withUnsafeTemporaryAllocation(byteCount: 55, alignment: 1) { text in
            func hex(_ value: UInt64, at start: Int) {
                text.storeBytes(of: Self.digits(of: value >> 32), toByteOffset: start, as: UInt64.self)
                text.storeBytes(of: Self.digits(of: value & 0xFFFF_FFFF), toByteOffset: start + 8, as: UInt64.self)
            }
            let zero = UInt8(ascii: "0")
            (text[0], text[1]) = (zero, zero)
            hex(high, at: 3)
            hex(low, at: 19)
            hex(span, at: 36)
            (text[53], text[54]) = (zero, zero | (isSampled ? 1 : 0) | (isRandom ? 2 : 0))
            (text[2], text[35], text[52]) = (UInt8(ascii: "-"), UInt8(ascii: "-"), UInt8(ascii: "-"))
            out.writeBytes(UnsafeRawBufferPointer(text))
        }
    }

    /// Returns the eight ASCII hex digits of a 32-bit value, packed so that the first digit comes first in memory.
    private static func digits(of value: UInt64) -> UInt64 {
        var nibbles = (value | value << 16) & 0x0000_FFFF_0000_FFFF
        nibbles = (nibbles | nibbles << 8) & 0x00FF_00FF_00FF_00FF
        nibbles = (nibbles | nibbles << 4) & 0x0F0F_0F0F_0F0F_0F0F
        let letters = ((nibbles &+ 0x0606_0606_0606_0606) >> 4) & 0x0101_0101_0101_0101
        return (nibbles &+ 0x3030_3030_3030_3030 &+ letters &* 39).bigEndian
    }
}
