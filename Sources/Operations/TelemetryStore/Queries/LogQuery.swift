package import ApusObservability
package import Logging

/// Which log lines to find. A line must meet every condition that is set.
package struct LogQuery: Hashable, Sendable {
    package var service: String?
    /// The lowest level to find.
    package var level: Logger.Level
    package var traceID: TraceContext.TraceID?
    /// Words that are each part of the message or an attribute. The case of ASCII letters does not matter. A `key=value`
    /// or `key="a value"` must match exactly, and `key=` matches any value.
    package var text: String
    /// The range of the lines' times, in nanoseconds since 1970.
    package var time: ClosedRange<Int64>
    /// The maximum number of lines, up to `TelemetryStore.maximumResults`.
    package var limit: Int

    package init(
        service: String? = nil, level: Logger.Level = .trace, traceID: TraceContext.TraceID? = nil, text: String = "",
        time: ClosedRange<Int64> = 0 ... .max, limit: Int = 100
    ) {
        (self.service, self.level, self.traceID) = (service, level, traceID)
        (self.text, self.time, self.limit) = (text, time, limit)
    }

    func matches(_ line: LogRecord, words: SearchWords) -> Bool {
        time.contains(line.unixNanoseconds) && (service == nil || service == line.origin.service) && line.level >= level
            && (traceID == nil || traceID == line.traceID)
            && words.areAll(in: [line.message], attributes: line.attributes, resource: line.resource)
    }
}

/// Log lines, and a cursor for those that arrive later.
package struct LogPage: Sendable {
    /// The lines, oldest first.
    package var lines: [LogRecord]
    package var cursor: LogCursor
}

/// A position among the log lines, in order of arrival. It stays valid when the store is reopened.
package struct LogCursor: Hashable, Sendable, LosslessStringConvertible {
    let position: RecordPosition

    init(_ position: RecordPosition) { self.position = position }

    package init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let segment = UInt64(parts[0]), let byte = UInt32(parts[1]) else { return nil }
        position = RecordPosition(segment: segment, byte: Int(byte))
    }

    package var description: String { "\(position.segment)-\(position.byte)" }
}
