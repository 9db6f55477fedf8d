import ApusPrimitives
import Foundation
public import Logging

/// Writes each log event as one JSON object on one line.
///
/// Members: `timestamp` (RFC 3339, UTC, milliseconds), `level`, `logger`, `message`, `service`, `instance`, `trace_id`
/// and `span_id` (within a traced request), `error`, and `metadata`. The metadata keys `service` and `instance`
/// override the top-level members, for processes with several services. In `error`, and in the metadata `error` and
/// `reason`, system and SwiftNIO errors are translated into plain words.
public struct JSONLogHandler: LogHandler {
    public var logLevel: Logger.Level
    public var metadata: Logger.Metadata = [:]
    public var metadataProvider: Logger.MetadataProvider?

    private let label: String
    private let service: String
    private let instance: String?
    private let output: @Sendable ([UInt8]) -> Void

    /// - Parameter output: receives one line with its line feed; may be called concurrently.
    public init(
        label: String, service: String, instance: String? = nil, level: Logger.Level = .info,
        metadataProvider: Logger.MetadataProvider? = nil,
        output: @escaping @Sendable ([UInt8]) -> Void = JSONLogHandler.standardError
    ) {
        self.label = label
        self.service = service
        self.instance = instance
        self.output = output
        self.metadataProvider = metadataProvider
        logLevel = level
    }

    public subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    public func log(event: LogEvent) {
        var all = metadata
        if let provided = metadataProvider?.get() { all.merge(provided) { _, new in new } }
        if let own = event.metadata { all.merge(own) { _, new in new } }
        let service = all.removeValue(forKey: "service").map(\.description) ?? self.service
        let instance = all.removeValue(forKey: "instance").map(\.description) ?? self.instance
        let (now, trace) = (Timestamp.unixNanoseconds, TraceContext.active)
        TelemetryRecorder.add(line: { record(of: event, all, in: trace, at: now) })

        var line = JSONText()
        line.object { line in
            line.member("timestamp", Timestamp.text(unixMilliseconds: now / 1_000_000))
            line.member("level", event.level.rawValue)
            line.member("logger", label)
            line.member("message", event.message.description)
            line.member("service", service)
            if let instance { line.member("instance", instance) }
            if let trace {
                line.member("trace_id", trace.traceID.description)
                line.member("span_id", trace.spanID.description)
            }
            if let error = event.error { line.member("error", ErrorText.describe(error)) }
            if !all.isEmpty {
                line.key("metadata")
                line.value(.dictionary(all))
            }
        }
        line.newline()
        output(line.bytes)
    }

    /// The origin comes from the logger, because the `service` of a single event names its subject, such as a peer.
    private func record(of event: LogEvent, _ rest: Logger.Metadata, in trace: TraceContext?, at now: Int64)
        -> LogRecord
    {
        var origin = (trace?.origin ?? SharedOrigin.current)?.value ?? TelemetryRecorder.origin
        if let service = metadata["service"] {
            origin = TelemetryOrigin(service: "\(service)", instance: metadata["instance"].map { "\($0)" } ?? "")
        }
        var all = rest
        (all["service"], all["instance"]) = (event.metadata?["service"], event.metadata?["instance"])
        if let error = event.error { all["error"] = .string(ErrorText.describe(error)) }
        return LogRecord(
            origin: origin, unixNanoseconds: now, level: event.level, logger: label, message: event.message.description,
            traceID: trace?.traceID, spanID: trace?.spanID,
            attributes: all.sorted { $0.key < $1.key }.map { TelemetryAttribute($0.key, $0.value.description) })
    }

    public static let standardError: @Sendable ([UInt8]) -> Void = { write($0, to: STDERR_FILENO) }

    /// Writes a line in one call if possible, so that concurrent lines do not interleave. Ignores errors.
    public static func write(_ line: [UInt8], to descriptor: Int32) {
        line.withUnsafeBytes { bytes in
            var rest = bytes[...]
            while !rest.isEmpty {
                let written = Foundation.write(
                    descriptor, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count)
                if written < 0 {
                    if errno == EINTR { continue }
                    return
                }
                rest = rest.dropFirst(written)
            }
        }
    }
}

extension JSONText {
    /// Writes metadata. Numbers and Booleans keep their type, and members are sorted by name.
    mutating func value(_ value: Logger.Metadata.Value) {
        switch value {
        case .string(let text): string(text)
        case .stringConvertible(let content):
            switch content {
            case let number as any BinaryInteger & Sendable: literal(number.description)
            case let truth as Bool: literal(truth ? "true" : "false")
            case let number as Double where number.isFinite: literal(number.description)
            default: string(content.description)
            }
        case .array(let elements): array(elements) { text, element in text.value(element) }
        case .dictionary(let members):
            object { text in
                for name in members.keys.sorted() {
                    text.key(name)
                    text.value(members[name]!)
                }
            }
        }
    }
}
