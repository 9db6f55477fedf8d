public import ApusObservability
import ApusPrimitives

extension Message {
    /// Returns the message with `span` in its header `traceparent`, if spans are recorded, it has no such header, and there is
    /// room. Brokers and the `Outbox` do this with the active span.
    public func carrying(_ span: TraceContext?) -> Message {
        guard TelemetryRecorder.isOn, let span, headers[TraceContext.parentHeader] == nil,
            headerBytes + Self.traceBytes <= MessageLimits.maxHeaderBytes
        else { return self }
        var message = self
        message.headers[TraceContext.parentHeader] = span.traceparent
        return message
    }

    fileprivate static let traceBytes = 128
}

extension [Message] {
    /// Runs an engine's `publish` as a span, which the messages carry to their consumers.
    package func tracingPublish(
        to topic: String, _ publish: ([Message]) async throws -> PublishReceipt
    ) async throws -> PublishReceipt {
        guard TelemetryRecorder.isOn else { return try await publish(self) }
        let child = TraceContext.active?.child()
        let fits = child != nil && reduce(0) { $0 + $1.byteCount + Message.traceBytes } <= MessageLimits.maxBatchBytes
        return try await (child ?? .single()).run {
            try await publish(fits ? map { $0.carrying(child) } : self)
        } facts: {
            SpanFacts(
                "send \(topic)", .producer,
                [.init("messaging.destination.name", topic), .init("messaging.batch.message_count", count)])
        }
    }
}

extension Delivery {
    /// Returns a new span of the message's trace, or of a new one.
    func span() -> TraceContext {
        TraceContext.received(traceparent: message.headers[TraceContext.parentHeader].map { [$0] } ?? [])
    }

    func spanFacts(in group: ConsumerGroup, error: (any Error)?) -> SpanFacts {
        SpanFacts(
            "process \(group.topic)", .consumer, error: error.map(ErrorText.describe),
            [
                .init("messaging.destination.name", group.topic), .init("messaging.consumer.group.name", group.name),
                .init("messaging.message.id", message.id), .init("apus.attempt", attempt),
            ])
    }
}
