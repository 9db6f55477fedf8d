import ApusChannels
import ApusCoordination
import ApusObservability
import ApusResilience
import Logging

/// The current settings of a host. Requests read them without a lock.
final class LiveSettings: Sendable {
    /// How long a starting host waits for the config center. After that, it goes ahead with the settings that it has.
    private static let fetchTimeout = Duration.seconds(1)

    /// The metadata key from which Hummingbird reads `RequestContext.id`.
    static let requestIDKey = "hb.request.id"

    let fetched = Signal<Void>()
    private let settings: ReadMostly<HostSettings>
    private let level = ReadMostly<Logger.Level?>(nil)
    private let output: ReadMostly<Logger>
    private let given: Logger?
    private let metadata: Logger.Metadata

    init(_ settings: HostSettings, logger: Logger?, metadata: Logger.Metadata) {
        self.settings = ReadMostly(settings)
        self.metadata = metadata
        given = logger?.lateBound
        output = ReadMostly(given ?? Logger(label: "apus.host").lateBound)
    }

    var current: HostSettings { settings.read { $0 } }

    var maxBodyBytes: Int { settings.read { $0.maxBodyBytes } }

    var requestTimeout: Duration { settings.read { $0.requestTimeout } }

    var limitsLocalCalls: Bool { settings.read { $0.maxConcurrentRequests < HostSettings.applicationConcurrency } }

    var logger: Logger { Logger(label: output.read { $0.label }) { _ in Handler(live: self, shared: metadata) } }

    /// Recreates the logger, because the process may have chosen its log backend after the host was created.
    func beginLogging() {
        output.write(given ?? Logger(label: "apus.host").lateBound)
    }

    /// - Parameter logLevel: the level that overrides that of the underlying logger, or nil for no override.
    func update(_ new: HostSettings, logLevel: Logger.Level?) {
        level.write(logLevel)
        settings.write(new)
    }

    func waitUntilFetched() async {
        try? await Deadline.within(Self.fetchTimeout) { try await self.fetched.value }
    }

    /// A log handler that looks up the host's log level on each use, so that existing `Logger`s follow level changes.
    private struct Handler: LogHandler {
        let live: LiveSettings
        var shared: Logger.Metadata
        /// The request ID. It is kept out of the `shared` metadata, so that setting it does not copy that dictionary.
        var requestID: Logger.Metadata.Value?
        var metadataProvider: Logger.MetadataProvider?
        var ownLevel: Logger.Level?

        var logLevel: Logger.Level {
            get { ownLevel ?? live.level.read { $0 } ?? live.output.read { $0.logLevel } }
            set { ownLevel = newValue }
        }

        var metadata: Logger.Metadata {
            get { requestID.map { shared.merging([requestIDKey: $0]) { $1 } } ?? shared }
            set {
                shared = newValue
                requestID = shared.removeValue(forKey: requestIDKey)
            }
        }

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { (key == requestIDKey ? requestID : shared[key]) ?? live.output.read { $0[metadataKey: key] } }
            set { if key == requestIDKey { requestID = newValue } else { shared[key] = newValue } }
        }

        func log(event: LogEvent) {
            var handler = live.output.read { $0.handler }
            handler.logLevel = logLevel
            handler.metadata.merge(metadata) { $1 }
            if let metadataProvider { handler.metadataProvider = metadataProvider }
            handler.log(event: event)
        }
    }
}
