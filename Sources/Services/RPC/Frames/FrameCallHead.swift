import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusText
import NIOCore

struct FrameCallHead: Equatable, Sendable {
    /// In an encoded head, this bit is set in the priority byte if a bearer token follows that byte.
    private static let tokenFlag: UInt8 = 0x80

    let method: String
    /// The time left until the caller's deadline, or 0 if the call has no deadline.
    private let timeoutMilliseconds: UInt32
    private let priority: RequestPriority
    private let trace: TraceContext?
    private var token: BearerToken?

    init(_ method: String, on time: TimeSource) {
        self.method = method
        timeoutMilliseconds =
            Deadline.current.map { max(1, UInt32(clamping: $0.remaining(at: time.now()).milliseconds)) } ?? 0
        priority = .current
        trace = TraceContext.outgoing
        token = CallCredentials.outgoingToken
    }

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
        (timeoutMilliseconds, priority, token) = try Self.tail(reading: &bytes)
        trace = parent.isEmpty ? nil : TraceContext(traceparent: parent, tracestate: state.isEmpty ? [] : [state])
    }

    /// Reads the head of a call in a `FrameEnvelope`. Such a head omits the method name and has the trace in binary.
    init(of method: String, reading bytes: inout ByteBuffer) throws(Problem) {
        self.method = method
        guard let (high, low, span, flags) = bytes.readMultipleIntegers(as: (UInt64, UInt64, UInt64, UInt8).self) else {
            throw .truncatedCall(in: "traceparent")
        }
        let state = try bytes.readFrameText("tracestate")
        (timeoutMilliseconds, priority, token) = try Self.tail(reading: &bytes)
        guard let traceID = TraceContext.TraceID(high: high, low: low), let spanID = TraceContext.SpanID(span) else {
            trace = nil
            return
        }
        trace = TraceContext(
            traceID: traceID, spanID: spanID, isSampled: flags & 1 != 0, isRandom: flags & 2 != 0,
            traceState: state.isEmpty ? nil : TraceState(headers: [state]))
    }

    /// Reads the last three fields of a head: the timeout in milliseconds, the priority and the optional bearer token.
    private static func tail(reading bytes: inout ByteBuffer) throws(Problem) -> (UInt32, RequestPriority, BearerToken?)
    {
        guard let (timeout, level) = bytes.readMultipleIntegers(as: (UInt32, UInt8).self) else {
            throw .truncatedCall(in: "timeout")
        }
        let priority = RequestPriority(rawValue: level & ~tokenFlag) ?? .normal
        guard level & tokenFlag != 0 else { return (timeout, priority, nil) }
        return (timeout, priority, try BearerToken(bytes.readFrameText(BearerToken.fieldName)))
    }

    private func writeTail(to bytes: inout ByteBuffer) {
        bytes.writeMultipleIntegers(timeoutMilliseconds, priority.rawValue | (token == nil ? 0 : Self.tokenFlag))
        if let token { bytes.writeFrameText(token.text) }
    }

    /// Returns the payload of the frame that begins a call: this head, followed by the encoded input `value`.
    func encoded(before value: ByteBuffer = ByteBuffer()) -> ByteBuffer {
        var bytes = ByteBufferAllocator().buffer(capacity: 128 + value.readableBytes)
        bytes.writeFrameText(method)
        bytes.writeFrameText(trace?.traceparent ?? "")
        bytes.writeFrameText(trace?.traceState?.description ?? "")
        writeTail(to: &bytes)
        bytes.writeImmutableBuffer(value)
        return bytes
    }

    /// Writes the head in the compact form that a `FrameEnvelope` uses, which `init(of:reading:)` reads.
    func write(inEnvelope bytes: inout ByteBuffer) {
        let flags: UInt8 = (trace?.isSampled == true ? 1 : 0) | (trace?.isRandom == true ? 2 : 0)
        bytes.writeMultipleIntegers(trace?.traceID.high ?? 0, trace?.traceID.low ?? 0, trace?.spanID.value ?? 0, flags)
        bytes.writeFrameText(trace?.traceState?.description ?? "")
        writeTail(to: &bytes)
    }

    /// Runs the handler of a call that has just arrived, with the trace, priority, token and deadline of this head.
    func run(_ body: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        guard trace != nil || priority != .normal || token != nil else { return try await withinTimeout(body) }
        return try await TraceContext.$current.withValue(trace?.child()) {
            try await RequestPriority.$current.withValue(priority) {
                try await CallCredentials.receiving(token.map { [$0.field] } ?? []) { try await withinTimeout(body) }
            }
        }
    }

    private func withinTimeout(_ body: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        guard timeoutMilliseconds > 0 else { return try await body() }
        return try await Deadline.within(.milliseconds(timeoutMilliseconds), body)
    }
}

extension ByteBuffer {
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
