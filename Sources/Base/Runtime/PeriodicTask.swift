package import ApusChannels
import ApusPrimitives
package import Logging

/// Repeats work at intervals. Of consecutive failures only the first is a warning, and the recovery is logged.
package struct PeriodicTask: Sendable {
    private let name: String
    private let time: TimeSource
    private let logger: Logger
    private let interval: @Sendable (_ failures: Int) -> Duration

    /// - Parameters:
    ///   - name: the subject of log lines, such as "rotating signing keys".
    ///   - interval: returns the next delay, given the number of consecutive failures (0 after a success).
    package init(
        _ name: String, time: TimeSource = .continuous, logger: Logger,
        interval: @escaping @Sendable (_ failures: Int) -> Duration
    ) {
        self.name = name
        self.time = time
        self.logger = logger
        self.interval = interval
    }

    /// Starts with an iteration, and returns when the task is cancelled.
    ///
    /// - Parameter isExpected: selects the errors that count neither as a failure nor as a success.
    package func run(_ work: () async throws -> Void, ignoring isExpected: (any Error) -> Bool = { _ in false }) async {
        var failures = 0
        while !Task.isCancelled {
            do {
                try await work()
                if failures > 0 { logger.notice("\(name) recovered") }
                failures = 0
            } catch {
                if !Task.isCancelled, !isExpected(error) {
                    failures += 1
                    logger.log(
                        level: failures > 1 ? .debug : .warning, "\(name) failed; retrying",
                        metadata: ["error": "\(ErrorText.describe(error))"])
                }
            }
            try? await time.sleep(for: interval(failures))
        }
    }
}
