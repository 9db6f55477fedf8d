package import Logging
package import ServiceLifecycle
import UnixSignals

/// Runs `body`, which does not end by itself, until graceful shutdown, and then returns.
///
/// - Throws: `CancellationError` when the task was cancelled, or what `body` throws.
package func runUntilShutdown(_ body: @Sendable @escaping () async throws -> Void) async throws {
    do {
        try await cancelWhenGracefulShutdown(body)
    } catch is CancellationError {
        try Task.checkCancellation()
    }
}

/// Runs the services of a process until SIGTERM or SIGINT, and then shuts them down in reverse order.
///
/// - Parameters:
///   - shutdownTimeout: the time after which a graceful shutdown becomes a cancellation; nil for no limit.
///   - cancellationTimeout: the further time after which the process aborts; nil for no limit.
package func runUntilSignal(
    _ services: [any Service], shutdownTimeout: Duration? = nil, cancellationTimeout: Duration? = nil, logger: Logger
) async throws {
    var configuration = ServiceGroupConfiguration(
        services: services.named, gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
    configuration.maximumGracefulShutdownDuration = shutdownTimeout
    configuration.maximumCancellationDuration = cancellationTimeout
    try await ServiceGroup(configuration: configuration).run()
}
