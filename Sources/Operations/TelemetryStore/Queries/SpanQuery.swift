import ApusObservability

/// Which spans to find. A span must meet every condition that is set.
package struct SpanQuery: Hashable, Sendable {
    package var service: String?
    /// The whole name, such as `GET /orders/:id`.
    package var name: String?
    package var onlyFailed: Bool
    package var slowerThan: Duration?
    /// Words that are each part of the name, the error, an event or an attribute, such as the ID of an order. The case of
    /// ASCII letters does not matter. A `key=value` or `key="a value"` must match exactly, and `key=` matches any value.
    package var text: String
    /// When the span began, in nanoseconds since 1970.
    package var time: ClosedRange<Int64>
    /// The maximum number of spans, up to `TelemetryStore.maximumResults`.
    package var limit: Int

    package init(
        service: String? = nil, name: String? = nil, onlyFailed: Bool = false, slowerThan: Duration? = nil,
        text: String = "", time: ClosedRange<Int64> = 0 ... .max, limit: Int = 100
    ) {
        (self.service, self.name, self.onlyFailed, self.slowerThan) = (service, name, onlyFailed, slowerThan)
        (self.text, self.time, self.limit) = (text, time, limit)
    }

    /// Returns the `text` that finds an attribute with this value.
    package static func tag(_ key: String, _ value: String) -> String {
        let escaped: String = value.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
        return "\(key)=\"\(escaped)\""
    }

    func matches(_ span: SpanRecord, words: SearchWords) -> Bool {
        time.contains(span.startUnixNanoseconds) && (service == nil || service == span.origin.service)
            && (name == nil || name == span.name) && (!onlyFailed || span.error != nil)
            && slowerThan.map { .nanoseconds(span.durationNanoseconds) > $0 } ?? true
            && words.areAll(
                in: [span.name, span.error ?? ""] + span.events.map(\.name),
                attributes: span.attributes + span.events.flatMap(\.attributes), resource: span.resource)
    }
}
