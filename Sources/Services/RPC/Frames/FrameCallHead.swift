import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusText
import NIOCore

/// What a call carries besides its values: method, deadline, priority and trace.
struct FrameCallHead: Equatable, Sendable {
    let method: String
    /// 0 for none.
    private let timeoutMilliseconds: UInt32
    private let priority: RequestPriority
    private let trace: TraceContext?

    /// Of a call that the current task makes.
    init(_ method: String, on time: TimeSource) {
        self.method = method
        timeoutMilliseconds =
            Deadline.current.map { max(1, UInt32(clamping: $0.remaining(at: time.now()).milliseconds)) } ?? 0
        priority = .current
        trace = TraceContext.outgoing
    }

    /// Makes a head without deadline, priority and trace.
    init(withoutContext method: String) {
        self.method = method
        timeoutMilliseconds = 0
        priority = .normal
        trace = nil
    }

    init(reading bytes: inout ByteBuffer) throws(Problem) {
        method = try bytes.readFrameText("method")
        let parent = try bytes.readFrameText("traceparent")
        let state = try bytes.readFrameText("tracestate")
        (timeoutMilliseconds, priority) = try Self.limits(reading: &bytes)
        trace = parent.isEmpty ? nil : TraceContext(traceparent: parent, tracestate: state.isEmpty ? [] : [state])
    }

    /// Reads the head of a call in an envelope, which names the method once and has the trace in binary.
    init(of method: String, reading bytes: inout ByteBuffer) throws(Problem) {
        self.method = method
        guard let (high, low, span, flags) = bytes.readMultipleIntegers(as: (UInt64, UInt64, UInt64, UInt8).self) else {
            throw .truncatedCall(in: "traceparent")
        }
        let state = try bytes.readFrameText("tracestate")
        (timeoutMilliseconds, priority) = try Self.limits(reading: &bytes)
        guard let traceID = TraceContext.TraceID(high: high, low: low), let spanID = TraceContext.SpanID(span) else {
            trace = nil
            return
        }
        trace = TraceContext(
            traceID: traceID, spanID: spanID, isSampled: flags & 1 != 0, isRandom: flags & 2 != 0,
            traceState: state.isEmpty ? nil : TraceState(headers: [state]))
    }

    private static func limits(reading bytes: inout ByteBuffer) throws(Problem) -> (UInt32, RequestPriority) {
        guard let (timeout, level) = bytes.readMultipleIntegers(as: (UInt32, UInt8).self) else {
            throw .truncatedCall(in: "timeout")
        }
        return (timeout, RequestPriority(rawValue: level) ?? .normal)
    }

    /// The payload of the frame that begins the call.
    func encoded(before value: ByteBuffer = ByteBuffer()) -> ByteBuffer {
        var bytes = ByteBufferAllocator().buffer(capacity: 128 + value.readableBytes)
        bytes.writeFrameText(method)
        bytes.writeFrameText(trace?.traceparent ?? "")
        bytes.writeFrameText(trace?.traceState?.description ?? "")
        bytes.writeMultipleIntegers(timeoutMilliseconds, priority.rawValue)
        bytes.writeImmutableBuffer(value)
        return bytes
    }

    /// Writes the head as `init(of:reading:)` reads it.
    func write(inEnvelope bytes: inout ByteBuffer) {
        let flags: UInt8 = (trace?.isSampled == true ? 1 : 0) | (trace?.isRandom == true ? 2 : 0)
        bytes.writeMultipleIntegers(trace?.traceID.high ?? 0, trace?.traceID.low ?? 0, trace?.spanID.value ?? 0, flags)
        bytes.writeFrameText(trace?.traceState?.description ?? "")
        bytes.writeMultipleIntegers(timeoutMilliseconds, priority.rawValue)
    }

    /// Runs the handler of a call that has just arrived, in the caller's context.
    func run(_ body: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        guard trace != nil || priority != .normal else { return try await withinTimeout(body) }
        return try await TraceContext.$current.withValue(trace?.child()) {
            try await RequestPriority.$current.withValue(priority) { try await withinTimeout(body) }
        }
    }

    private func withinTimeout(_ body: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        guard timeoutMilliseconds > 0 else { return try await body() }
        return try await Deadline.within(.milliseconds(timeoutMilliseconds), body)
    }
}

extension ByteBuffer {
    /// Reads a string that follows its length of two bytes.
    mutating func readFrameText(_ field: String) throws(Problem) -> String {
        guard let length = readInteger(as: UInt16.self), let text = readString(length: Int(length)) else {
            throw .truncatedCall(in: field)
        }
        if CombiningMarks.exceed(in: text) {
            throw .badRequest("\"\(field)\" has \(CombiningMarks.excess()).", field: field)
        }
        return text
    }

    mutating func writeFrameText(_ text: String) {
        writeInteger(UInt16(clamping: text.utf8.count))
        writeString(text)
    }
}

extension Problem {
    static func truncatedCall(in field: String) -> Problem {
        .badRequest("The call ends within \"\(field)\".", field: field)
    }
}
