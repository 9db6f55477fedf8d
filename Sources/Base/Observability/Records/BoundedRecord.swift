/// A record whose size can be limited, whatever a user sent.
package protocol BoundedRecord: Sendable {
    /// A copy with long texts truncated, and excess attributes and events dropped.
    var bounded: Self { get }
    /// The approximate size in memory, which exceeds the encoded size.
    var byteCount: Int { get }
}

package enum RecordLimits {
    // These three are the default limits of OpenTelemetry's SDKs.
    package static let maxAttributes = 128
    package static let maxEvents = 128
    package static let maxLinks: Int = 128
    static let maxNameBytes = 256
    static let maxValueBytes = 2048
    /// The limit for a log message, a stack trace or the message of an exception.
    static let maxTextBytes: Int = 64 << 10
    /// The limit for one list of attributes, and for all events or all links of a span.
    static let maxListBytes: Int = 256 << 10
    /// The limit for the attributes of a resource or a scope, which many records share.
    static let maxSharedBytes: Int = 16 << 10
}

extension SpanRecord: BoundedRecord {
    /// Leaves `resource` and `scope` as they are, because they are bounded once for all records that share them.
    package var bounded: SpanRecord {
        var span = self
        span.name = name.cut(to: RecordLimits.maxNameBytes)
        span.error = error?.cut(to: RecordLimits.maxValueBytes)
        span.attributes = attributes.bounded()
        // The latest events stay, because an exception is usually among them.
        span.events = events.suffix(RecordLimits.maxEvents).reversed().map {
            Event(
                name: $0.name.cut(to: RecordLimits.maxNameBytes), unixNanoseconds: $0.unixNanoseconds,
                attributes: $0.attributes.bounded())
        }.prefix(bytes: RecordLimits.maxListBytes) { $0.attributes.byteCount }.reversed()
        span.links = links.prefix(RecordLimits.maxLinks).map {
            Link(traceID: $0.traceID, spanID: $0.spanID, attributes: $0.attributes.bounded())
        }.prefix(bytes: RecordLimits.maxListBytes) { $0.attributes.byteCount }
        return span
    }

    package var byteCount: Int {
        let own: Int = 192 + name.utf8.count + (error?.utf8.count ?? 0) + attributes.byteCount
        let linked: Int = links.reduce(0) { $0 + 32 + $1.attributes.byteCount }
        return events.reduce(own + linked) { $0 + 32 + $1.name.utf8.count + $1.attributes.byteCount }
    }
}

extension LogRecord: BoundedRecord {
    package var bounded: LogRecord {
        var line = self
        line.message = message.cut(to: RecordLimits.maxTextBytes)
        line.attributes = attributes.bounded()
        return line
    }

    package var byteCount: Int { 160 + logger.utf8.count + message.utf8.count + attributes.byteCount }
}

extension TelemetryScope {
    package var bounded: TelemetryScope {
        TelemetryScope(
            name: name.cut(to: RecordLimits.maxNameBytes), version: version.cut(to: RecordLimits.maxNameBytes),
            attributes: attributes.boundedForSharing)
    }
}

extension [TelemetryAttribute] {
    /// Within the limits of a resource or a scope.
    package var boundedForSharing: Self { bounded(to: RecordLimits.maxSharedBytes) }

    fileprivate func bounded(to bytes: Int = RecordLimits.maxListBytes) -> Self {
        guard count > RecordLimits.maxAttributes || byteCount > RecordLimits.maxValueBytes else { return self }
        let all: Self = prefix(RecordLimits.maxAttributes).map { attribute in
            let key: String = attribute.key.cut(to: RecordLimits.maxNameBytes)
            guard case .string(let text) = attribute.value, text.utf8.count > RecordLimits.maxValueBytes else {
                return TelemetryAttribute(key, attribute.value)
            }
            let isLong: Bool = ["stack", "traceback", "exception"].contains { key.lowercased().contains($0) }
            return TelemetryAttribute(
                key, text.cut(to: isLong ? RecordLimits.maxTextBytes : RecordLimits.maxValueBytes))
        }
        return all.prefix(bytes: bytes) { $0.byteCount }
    }

    fileprivate var byteCount: Int { reduce(0) { $0 + $1.byteCount } }
}

extension TelemetryAttribute {
    fileprivate var byteCount: Int {
        guard case .string(let text) = value else { return 40 + key.utf8.count }
        return 40 + key.utf8.count + text.utf8.count
    }
}

extension Array {
    /// Returns the first elements whose sizes add up to at most `bytes`.
    fileprivate func prefix(bytes: Int, size: (Element) -> Int) -> [Element] {
        var left: Int = bytes
        for index in indices {
            left -= size(self[index])
            if left < 0 { return Array(self[..<index]) }
        }
        return self
    }
}

extension String {
    /// Removes the middle of a long text, at scalar boundaries. A stack trace has the program's own frames at one end
    /// or the other, depending on the language.
    fileprivate func cut(to bytes: Int) -> String {
        guard utf8.count > bytes else { return self }
        let half: Int = (bytes - "…".utf8.count) / 2
        var head = utf8.index(startIndex, offsetBy: half)
        var tail = utf8.index(endIndex, offsetBy: -half)
        while UTF8.isContinuation(utf8[head]) { head = utf8.index(before: head) }
        while UTF8.isContinuation(utf8[tail]) { tail = utf8.index(after: tail) }
        return String(decoding: utf8[..<head], as: UTF8.self) + "…" + String(decoding: utf8[tail...], as: UTF8.self)
    }
}
