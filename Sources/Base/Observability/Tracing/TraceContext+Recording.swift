public import ApusPrimitives
import ApusResilience

/// The description of a span, which is built only if the span is kept.
@usableFromInline
package struct SpanFacts: Sendable {
    package var name: String
    package var kind: SpanRecord.Kind
    package var error: String?
    package var attributes: [TelemetryAttribute]

    package init(
        _ name: String, _ kind: SpanRecord.Kind = .internal, error: String? = nil,
        _ attributes: [TelemetryAttribute] = []
    ) {
        (self.name, self.kind, self.error, self.attributes) = (name, kind, error, attributes)
    }

    /// Returns the facts of a request to an HTTP server.
    ///
    /// - Parameter path: without the query, which often holds secrets.
    package static func request(_ method: String, route: String?, path: String, status: Int) -> SpanFacts {
        SpanFacts(
            route.map { "\(method) \($0)" } ?? method, .server, error: status >= 500 ? "status \(status)" : nil,
            [.init("http.request.method", method), .init("url.path", path), .init("http.response.status_code", status)]
                + (route.map { [.init("http.route", $0)] } ?? []))
    }
}

// Spans are described only when they end and are kept, so most of them cost just two comparisons.
extension TraceContext {
    /// The context to send with a call. While spans are recorded, the callee's parent must be a recorded one.
    package static var outgoing: TraceContext? {
        TelemetryRecorder.isOn ? active : current?.child()
    }

    /// The service that the current task works for; nil for the process as a whole.
    package static var activeOrigin: SharedOrigin? { current?.origin ?? SharedOrigin.current }

    package static func next() -> TraceContext { active?.child() ?? root() }

    /// Ends this span.
    ///
    /// - Returns: whether it is kept.
    @discardableResult
    package func end(after duration: Duration, hasFailed: Bool, _ facts: () -> SpanFacts) -> Bool {
        guard TelemetryRecorder.keeps(isSampled: isSampled, hasFailed: hasFailed, after: duration) else { return false }
        return TelemetryRecorder.add { record(facts(), nanoseconds: duration.nanoseconds) }
    }

    /// Records a leaf span that has just ended under the active one. Outside a trace it is not sampled, or polling
    /// would dominate the samples.
    package static func endLeaf(after duration: Duration, hasFailed: Bool, _ facts: () -> SpanFacts) {
        let parent = active
        guard TelemetryRecorder.keeps(isSampled: parent?.isSampled ?? false, hasFailed: hasFailed, after: duration)
        else { return }
        (parent?.child() ?? single()).end(after: duration, hasFailed: hasFailed, facts)
    }

    /// Returns an unsampled root span, for work that is of interest only if it fails or is slow.
    package static func single() -> TraceContext {
        var span = root()
        span.isSampled = false
        return span
    }

    /// Returns whether an error is a cancellation that no deadline caused, which does not count as a failure.
    static func isCalledOff(_ error: any Error) -> Bool {
        error is CancellationError && Deadline.current?.hasPassed(at: TimeSource.continuous.now()) != true
    }

    /// Runs `body` in this span.
    ///
    /// - Parameter failure: returns the error text if a returned value counts as a failure, and otherwise nil.
    @inlinable
    package func run<Value>(
        _ body: () async throws -> Value, failure: (Value) -> String? = { _ in nil }, facts: () -> SpanFacts
    ) async rethrows -> Value {
        let start = Self.now
        do {
            let value = try await Self.$current.withValue(self) { try await body() }
            end(since: start, failure: failure(value), facts)
            return value
        } catch {
            end(since: start, failure: Self.failure(of: error), facts)
            throw error
        }
    }

    @usableFromInline static var now: MonotonicTime { TimeSource.continuous.now() }

    @usableFromInline
    static func failure(of error: any Error) -> String? {
        isCalledOff(error) ? nil : error is CancellationError ? "the deadline passed" : ErrorText.describe(error)
    }

    @usableFromInline
    func end(since start: MonotonicTime, failure: String?, _ facts: () -> SpanFacts) {
        end(after: Self.now - start, hasFailed: failure != nil) {
            var facts = facts()
            facts.error = failure
            return facts
        }
    }

    /// If `isKept`, histogram observations in `body` get this span as their exemplar.
    package func asExemplar(if isKept: Bool, _ body: () -> Void) {
        guard isKept else { return body() }
        var kept = self
        kept.isSampled = true
        Self.$current.withValue(kept, operation: body)
    }

    func record(_ facts: SpanFacts, nanoseconds: Int64, since start: Int64? = nil) -> SpanRecord {
        SpanRecord(
            origin: (origin ?? SharedOrigin.current)?.value ?? TelemetryRecorder.origin, traceID: traceID,
            spanID: spanID, parentSpanID: parentSpanID, name: facts.name, kind: facts.kind,
            startUnixNanoseconds: start ?? Timestamp.unixNanoseconds - nanoseconds, durationNanoseconds: nanoseconds,
            error: facts.error, isSampled: isSampled, attributes: facts.attributes)
    }
}
