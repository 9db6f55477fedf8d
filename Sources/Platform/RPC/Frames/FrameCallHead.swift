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
            Deadline.current.map { max(1, UInt32(clamping: $0.remaining(at: time.now()).nanoseconds / 1_000_000)) } ?? 0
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
        func text(_ field: String) throws(Problem) -> String {
            guard let length = bytes.readInteger(as: UInt16.self), let text = bytes.readString(length: Int(length))
            else { throw .badRequest("The call ends within \"\(field)\".", field: field) }
            if CombiningMarks.exceed(in: text) {
                throw .badRequest("\"\(field)\" has \(CombiningMarks.excess()).", field: field)
            }
            return text
        }
        method = try text("method")
        let (parent, state) = (try text("traceparent"), try text("tracestate"))
        guard let (timeout, level) = bytes.readMultipleIntegers(as: (UInt32, UInt8).self) else {
            throw .badRequest("The call ends within \"timeout\".", field: "timeout")
        }
        timeoutMilliseconds = timeout
        priority = RequestPriority(rawValue: level) ?? .normal
        trace = parent.isEmpty ? nil : TraceContext(traceparent: parent, tracestate: state.isEmpty ? [] : [state])
    }

    /// The payload of the frame that begins the call.
    func encoded(before value: ByteBuffer = ByteBuffer()) -> ByteBuffer {
        var bytes = ByteBufferAllocator().buffer(capacity: 128 + value.readableBytes)
        func write(_ text: String) {
            bytes.writeInteger(UInt16(clamping: text.utf8.count))
            bytes.writeString(text)
        }
        write(method)
        write(trace?.traceparent ?? "")
        write(trace?.traceState?.description ?? "")
        bytes.writeMultipleIntegers(timeoutMilliseconds, priority.rawValue)
        bytes.writeImmutableBuffer(value)
        return bytes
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
