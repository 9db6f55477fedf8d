import ApusObservability
import ApusPrimitives
import NIOCore

/// The gateway's own span: for a request that came without a trace, and for every request while spans are recorded.
struct NewTrace {
    private let high, low, span: UInt64
    /// 0 for none.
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

    /// Writes the value of `traceparent`.
    func write(to out: inout ByteBuffer) {
        out.writeWithUnsafeMutableBytes(minimumWritableBytes: 55) { text in
            func hex(_ value: UInt64, digits: Int, at start: Int) {
                for index in 0..<digits {
                    let digit = UInt8(truncatingIfNeeded: value &>> UInt64(4 * index)) & 15
                    text[start + digits - 1 - index] =
                        digit &+ (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
                }
            }
            hex(0, digits: 2, at: 0)
            hex(high, digits: 16, at: 3)
            hex(low, digits: 16, at: 19)
            hex(span, digits: 16, at: 36)
            hex((isSampled ? 1 : 0) | (isRandom ? 2 : 0), digits: 2, at: 53)
            (text[2], text[35], text[52]) = (UInt8(ascii: "-"), UInt8(ascii: "-"), UInt8(ascii: "-"))
            return 55
        }
    }
}
