import ApusPrimitives
import ApusRuntime
import Foundation
package import Logging
package import ServiceLifecycle
import UnixSignals

/// Runs the services of a server until SIGTERM or SIGINT, and then shuts them down in reverse order. SIGHUP calls the
/// process's `ReloadHandler`s. A SIGHUP caused by closing the terminal also shuts the services down.
///
/// - Parameters:
///   - shutdownTimeout: the time after which a graceful shutdown becomes a cancellation; nil for no limit.
///   - cancellationTimeout: the further time after which the process aborts; nil for no limit.
/// - Throws: the error of a service.
package func runServer(
    _ services: [any Service], shutdownTimeout: Duration? = nil, cancellationTimeout: Duration? = nil, logger: Logger
) async throws {
    try await HangupSignal.handling(logger: logger) {
        try await runUntilSignal(
            services, shutdownTimeout: shutdownTimeout, cancellationTimeout: cancellationTimeout, logger: logger)
    }
}

/// Handles SIGHUP, which means either that an operator asks for a reload, or that the terminal was closed.
package enum HangupSignal {
    private static let pollInterval: Duration = .milliseconds(250)
    /// The process shuts down if it gets a SIGHUP within this time before or after losing its terminal.
    private static let window: Duration = .seconds(2)

    /// Calls the running `ReloadHandler`s at each SIGHUP while `body` runs.
    ///
    /// - Parameter outlivesTerminal: if true, the process keeps running when its terminal is closed.
    package static func handling(outlivesTerminal: Bool = false, logger: Logger, _ body: () async throws -> Void)
        async throws
    {
        let followsTerminal: Bool = !outlivesTerminal && !isIgnored && terminalError == nil
        let signals = await UnixSignalsSequence(trapping: .sighup)
        let last: Locked<ContinuousClock.Instant?> = Locked(nil)
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                for await _ in signals {
                    last.withLock { $0 = .now }
                    let handlers: [ReloadHandler] = ReloadHandler.running
                    if handlers.isEmpty { logger.withNotices.notice("SIGHUP: there are no files to reload") }
                    for handler in handlers { await handler.reload(logger: logger) }
                }
            }
            if followsTerminal { group.addTask { try await stopWithTerminal(lastSignal: last) } }
            try await body()
        }
    }

    /// Sends SIGTERM to this process when its terminal is closed. Two conditions must hold: the terminal is gone, and a
    /// SIGHUP arrived at about the same time. A SIGHUP alone only asks for a reload. A lost terminal alone means that
    /// the job was detached with the shell's `disown`, and should keep running.
    private static func stopWithTerminal(lastSignal: Locked<ContinuousClock.Instant?>) async throws {
        var lastSeen: ContinuousClock.Instant = .now
        while terminalError != ENXIO, terminalError != EIO {
            lastSeen = .now
            try await Task.sleep(for: pollInterval)
        }
        for _ in 0..<Int(window / pollInterval) {
            if let time = lastSignal.withLock({ $0 }), time > lastSeen - window {
                kill(getpid(), SIGTERM)
                return
            }
            try await Task.sleep(for: pollInterval)
        }
    }

    private static var terminalError: Int32? {
        let descriptor: Int32 = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { return errno }
        close(descriptor)
        return nil
    }

    private static var isIgnored: Bool {
        var action = sigaction()
        sigaction(SIGHUP, nil, &action)
        #if os(Linux)
            let handler = action.__sigaction_handler.sa_handler
        #else
            let handler = action.__sigaction_u.__sa_handler
        #endif
        return unsafeBitCast(handler, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
    }
}
