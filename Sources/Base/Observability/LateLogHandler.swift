public import Logging
import Synchronization

extension Logger {
    /// This logger, set to switch to the backend that `ApusObservability.bootstrap` or `runService` sets up later.
    ///
    /// It keeps its label, its metadata, and a level other than `info`. Only a logger with swift-log's default handler,
    /// `StreamLogHandler`, is changed, and only before the bootstrap. Apus applies this to the loggers that it is given.
    public var lateBound: Logger {
        guard LateLogHandler.backendLevel == nil, let early = handler as? StreamLogHandler else { return self }
        return Logger(label: label) { LateLogHandler(label: $0, early: early) }
    }
}

/// Writes to swift-log's default handler until the process has its backend.
struct LateLogHandler: LogHandler {
    private final class Backend: Sendable {
        let level: Logger.Level = Logger(label: "apus").logLevel
    }

    /// Every log statement reads the level, so it is not behind a lock.
    private static let backend: AtomicLazyReference<Backend> = AtomicLazyReference()

    var metadata: Logger.Metadata
    var metadataProvider: Logger.MetadataProvider?
    private let label: String
    private let early: StreamLogHandler
    private var ownLevel: Logger.Level?

    init(label: String, early: StreamLogHandler) {
        self.label = label
        self.early = early
        metadata = early.metadata
        metadataProvider = early.metadataProvider
        ownLevel = early.logLevel == .info ? nil : early.logLevel
    }

    /// The level of new loggers; nil before `bind`.
    static var backendLevel: Logger.Level? { backend.load()?.level }

    /// Switches all these handlers to the backend of `LoggingSystem`.
    static func bind() {
        _ = backend.storeIfNil(Backend())
    }

    var logLevel: Logger.Level {
        get { ownLevel ?? Self.backendLevel ?? .info }
        set { ownLevel = newValue }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var handler: any LogHandler = Self.backendLevel == nil ? early : Logger(label: label).handler
        handler.logLevel = logLevel
        handler.metadata = metadata
        if let metadataProvider { handler.metadataProvider = metadataProvider }
        handler.log(event: event)
    }
}
