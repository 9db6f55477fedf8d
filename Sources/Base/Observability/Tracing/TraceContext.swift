import ApusPrimitives
import Synchronization

/// The position of the current work in a distributed trace: W3C Trace Context, level 2 (w3.org/TR/trace-context-2).
///
/// A value represents one span. A server continues a trace with `received`, and a client sends the `traceparent` of a
/// `child()`.
public struct TraceContext: Hashable, Sendable {
    /// 16 bytes that all spans of one trace share; never all zero.
    public struct TraceID: Hashable, Sendable, CustomStringConvertible {
        public let high: UInt64
        public let low: UInt64

        /// Nil when both halves are zero, which the specification reserves for "none".
        package init?(high: UInt64, low: UInt64) {
            guard high | low != 0 else { return nil }
            self.high = high
            self.low = low
        }

        /// Reads 32 hexadecimal digits of either case.
        public init?(_ text: String) {
            let digits = Array(text.lowercased().utf8)
            guard digits.count == 32, let high = Hex.value(digits[..<16]), let low = Hex.value(digits[16...]) else {
                return nil
            }
            self.init(high: high, low: low)
        }

        /// 32 lower-case hexadecimal digits.
        public var description: String { Hex.string(high) + Hex.string(low) }
    }

    /// 8 bytes that name one span ("parent-id" on the wire); never all zero.
    public struct SpanID: Hashable, Sendable, CustomStringConvertible {
        public let value: UInt64

        public init?(_ value: UInt64) {
            guard value != 0 else { return nil }
            self.value = value
        }

        /// 16 lower-case hexadecimal digits.
        public var description: String { Hex.string(value) }
    }

    public let traceID: TraceID
    public let spanID: SpanID
    /// The parent span; nil for a root span, and for one that was parsed from a header.
    public let parentSpanID: SpanID?
    /// Whether the whole trace is recorded (flag 01). It is propagated unchanged. While telemetry is recorded, it is
    /// set on the `TraceSampling.share` of the traces that begin here.
    public internal(set) var isSampled: Bool
    /// Whether the last seven bytes of the trace ID are random (flag 02). It is propagated unchanged, but not set on a
    /// trace that begins here, because level 1 peers expect a zero.
    public let isRandom: Bool
    /// Other vendors' data to propagate, already validated and bounded; nil if there is none.
    package let traceState: TraceState?
    /// The service that works on the span, in a process that holds several.
    package var origin: SharedOrigin?

    /// The span that the current task works for. Child tasks inherit it. See also `active`.
    @TaskLocal public static var current: TraceContext?

    package init(
        traceID: TraceID, spanID: SpanID, parentSpanID: SpanID? = nil, isSampled: Bool, isRandom: Bool,
        traceState: TraceState? = nil, origin: SharedOrigin? = nil
    ) {
        self.traceID = traceID
        self.spanID = spanID
        self.parentSpanID = parentSpanID
        self.isSampled = isSampled
        self.isRandom = isRandom
        self.traceState = traceState
        self.origin = origin
    }

    /// The first span of a new trace.
    public static func root(using random: inout some RandomNumberGenerator) -> TraceContext {
        let traceID = TraceID(high: random.next(), low: random.next(upperBound: UInt64.max) + 1)!
        return TraceContext(
            traceID: traceID, spanID: .random(using: &random), isSampled: TelemetryRecorder.samples(traceID.low),
            isRandom: false)
    }

    /// The first span of a new trace.
    public static func root() -> TraceContext {
        var random = SeededRandom.forSpan()
        return root(using: &random)
    }

    /// A new span under this one, in the same trace.
    public func child(using random: inout some RandomNumberGenerator) -> TraceContext {
        TraceContext(
            traceID: traceID, spanID: .random(using: &random), parentSpanID: spanID, isSampled: isSampled,
            isRandom: isRandom, traceState: traceState, origin: origin)
    }

    /// A new span under this one, in the same trace.
    public func child() -> TraceContext {
        var random = SeededRandom.forSpan()
        return child(using: &random)
    }

    /// Returns the span for a request with these header values, of which there may be any number.
    ///
    /// A missing, duplicated or invalid `traceparent` starts a new trace, and its `tracestate` is dropped.
    public static func received(traceparent: [String], tracestate: [String] = []) -> TraceContext {
        guard traceparent.count == 1,
            let caller = TraceContext(traceparent: traceparent[0], tracestate: tracestate)
        else { return root() }
        return caller.child()
    }
}

extension TraceContext.SpanID {
    static func random(using random: inout some RandomNumberGenerator) -> Self {
        Self(random.next(upperBound: UInt64.max) + 1)!
    }
}

extension SeededRandom {
    private static let nextSpanSeed = Atomic(UInt64.random(in: 0 ... .max))

    /// Returns a generator for the IDs of one span. IDs must differ, and need not be secret: the system's generator would
    /// cost a system call for each.
    fileprivate static func forSpan() -> SeededRandom {
        var parent = SeededRandom(seed: nextSpanSeed.wrappingAdd(1, ordering: .relaxed).newValue)
        return parent.split()
    }
}
