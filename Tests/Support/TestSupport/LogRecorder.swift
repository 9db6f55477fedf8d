public import ApusPrimitives
public import Logging

/// Keeps a line for each log event.
public struct LogRecorder: LogHandler {
    public var metadata: Logger.Metadata = [:]
    public var logLevel: Logger.Level
    private let lines: Locked<[String]>
    private let format: @Sendable (LogEvent) -> String

    public init(
        _ lines: Locked<[String]>, level: Logger.Level = .info,
        format: @escaping @Sendable (LogEvent) -> String = { $0.line }
    ) {
        self.lines = lines
        logLevel = level
        self.format = format
    }

    public subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    public func log(event: LogEvent) { lines.withLock { $0.append(format(event)) } }
}

extension LogEvent {
    /// The message, and ` key=value` for each field in the order of the keys.
    public var line: String { "\(message)" + (metadata ?? [:]).map { " \($0)=\($1)" }.sorted().joined() }

    public subscript(field: String) -> String { metadata?[field].map { "\($0)" } ?? "" }
}
