import Logging

/// Filters out the errors that Hummingbird reports on cancellation. They would obscure the real cause.
struct ServerLogHandler: LogHandler {
    private static let dropped: Set<String> = [
        "Waiting on child channel: CancellationError()", "Server shutdown error: Already closed",
    ]

    private var base: any LogHandler

    static func logger(around logger: Logger) -> Logger {
        Logger(label: logger.label) { _ in Self(base: logger.handler) }
    }

    var logLevel: Logger.Level {
        get { base.logLevel }
        set { base.logLevel = newValue }
    }

    var metadata: Logger.Metadata {
        get { base.metadata }
        set { base.metadata = newValue }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { base[metadataKey: key] }
        set { base[metadataKey: key] = newValue }
    }

    func log(event: LogEvent) {
        if !Self.dropped.contains(event.message.description) { base.log(event: event) }
    }
}
