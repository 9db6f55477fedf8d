import ApusChannels
import ApusHTTP
import ApusPrimitives
import Foundation
package import Logging
import Metrics
public import ServiceLifecycle

/// Reloads a configuration when the process gets SIGHUP. Run the handler as a service. The process must have been
/// started by `runServer`, `ServiceHost.runService` or `AppProcess.run`, which listen for the signal.
///
/// ```swift
/// host.add(ReloadHandler("prices") { try prices.replace(with: PriceList(file: path)) })
/// ```
///
/// Each result is logged, and recorded in the gauge `apus_config_last_reload_successful`.
public final class ReloadHandler: Service {
    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    package static let metric: String = "apus_config_last_reload_successful"
    private static let registered: Locked<[ReloadHandler]> = Locked([])

    static var running: [ReloadHandler] { registered.withLock { $0 }.sorted { $0.name < $1.name } }

    package let name: String
    private let isWatched: Bool
    private let action: @Sendable () async throws -> Void
    private let lock: ApusChannels.Semaphore = .init(permits: 1)
    private let lastResult: Locked<Bool?> = Locked(nil)

    /// - Parameters:
    ///   - name: the configuration's name, such as "rules", used in the log and as the gauge's `config` label.
    ///   - action: reads and applies the configuration. If it throws, it must change nothing. Calls never overlap.
    public convenience init(_ name: String, action: @escaping @Sendable () async throws -> Void) {
        self.init(name, isWatched: false, action: action)
    }

    /// - Parameter isWatched: whether a file watcher also reloads this configuration. If true, the handler publishes no
    ///   success metric, because the watcher's reloads would not update that metric.
    package init(_ name: String, isWatched: Bool, action: @escaping @Sendable () async throws -> Void) {
        self.name = name
        self.isWatched = isWatched
        self.action = action
    }

    /// Creates a handler that only verifies that a certificate and its key can be loaded. Nothing needs to be
    /// installed, because TLS picks up changed files by itself.
    package convenience init(certificate: String, key: String) {
        self.init("certificate \(certificate)", isWatched: true) {
            _ = try CertificateFiles(certificate: certificate, key: key)
        }
    }

    /// Creates a handler for files that cannot be reloaded. After a change, it reports that a restart is needed.
    package convenience init(needingRestart paths: [String]) {
        let contents: [Data?] = paths.map { FileManager.default.contents(atPath: $0) }
        self.init("startup files") {
            let changed = zip(paths, contents).filter { FileManager.default.contents(atPath: $0.0) != $0.1 }.map(\.0)
            guard changed.isEmpty else {
                throw Failure(description: "changes to \(changed.joined(separator: ", ")) need a restart")
            }
        }
    }

    package var isSuccessful: Bool? { lastResult.withLock { $0 } }

    /// Keeps the handler registered for SIGHUP until graceful shutdown or cancellation.
    public func run() async {
        Self.registered.withLock { $0.append(self) }
        try? await gracefulShutdown()
        Self.registered.withLock { $0.removeAll { $0 === self } }
    }

    /// Runs `action` and logs the result. Returns the error message, or nil after a success.
    @discardableResult
    package func reload(logger: Logger) async -> String? {
        var failure: String?
        do {
            try await lock.withPermit { try await action() }
            logger.withNotices.notice("reloaded \(name)")
        } catch {
            failure = "cannot reload \(name), keeping the previous state: \(ErrorText.describe(error))"
            logger.withNotices.error("\(failure ?? "")")
        }
        let isSuccessful: Bool = failure == nil
        lastResult.withLock { $0 = isSuccessful }
        if !isWatched { Gauge(label: Self.metric, dimensions: [("config", name)]).record(isSuccessful ? 1 : 0) }
        return failure
    }
}

extension Logger {
    /// A copy of the logger that always logs notices, which is how an operator sees the result of a reload.
    var withNotices: Logger {
        var logger: Logger = self
        logger.logLevel = min(logLevel, .notice)
        return logger
    }
}
