/// A record that cannot grow with what a user sent.
package protocol BoundedRecord: Sendable {
    /// With long texts cut, and surplus attributes and events left out.
    var bounded: Self { get }
    /// About what it takes in memory, which is more than on the wire.
    var byteCount: Int { get }
}

package enum RecordLimits {
    package static let maxAttributes = 64
    package static let maxEvents = 32
    static let maxNameBytes = 256
    static let maxValueBytes = 2048
}

extension SpanRecord: BoundedRecord {
    package var bounded: SpanRecord {
        var span = self
        span.name = name.cut(to: RecordLimits.maxNameBytes)
        span.error = error?.cut(to: RecordLimits.maxValueBytes)
        span.attributes = attributes.bounded
        span.events = events.prefix(RecordLimits.maxEvents).map {
            Event(
                name: $0.name.cut(to: RecordLimits.maxNameBytes), unixNanoseconds: $0.unixNanoseconds,
                attributes: Array($0.attributes.prefix(8)).bounded)
        }
        return span
    }

    package var byteCount: Int {
        events.reduce(192 + name.utf8.count + (error?.utf8.count ?? 0) + attributes.byteCount) {
            $0 + 32 + $1.name.utf8.count + $1.attributes.byteCount
        }
    }
}

extension LogRecord: BoundedRecord {
    package var bounded: LogRecord {
        var line = self
        line.message = message.cut(to: JSONText.maxStringBytes)
        line.attributes = attributes.bounded
        return line
    }

    package var byteCount: Int { 160 + logger.utf8.count + message.utf8.count + attributes.byteCount }
}

extension [TelemetryAttribute] {
    fileprivate var bounded: Self {
        guard count > RecordLimits.maxAttributes || byteCount > RecordLimits.maxValueBytes else { return self }
        return prefix(RecordLimits.maxAttributes).map { attribute in
            var value = attribute.value
            if case .string(let text) = value { value = .string(text.cut(to: RecordLimits.maxValueBytes)) }
            return TelemetryAttribute(attribute.key.cut(to: RecordLimits.maxNameBytes), value)
        }
    }

    fileprivate var byteCount: Int {
        reduce(0) { sum, attribute in
            guard case .string(let text) = attribute.value else { return sum + 40 + attribute.key.utf8.count }
            return sum + 40 + attribute.key.utf8.count + text.utf8.count
        }
    }
}

extension String {
    /// Between two scalars.
    fileprivate func cut(to bytes: Int) -> String {
        guard utf8.count > bytes else { return self }
        var end = utf8.index(startIndex, offsetBy: bytes)
        while UTF8.isContinuation(utf8[end]) { end = utf8.index(before: end) }
        return String(decoding: utf8[..<end], as: UTF8.self) + "…"
    }
}
