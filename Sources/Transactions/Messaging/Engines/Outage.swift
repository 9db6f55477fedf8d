import ApusPrimitives
package import Logging

/// Logs the beginning and the end of a recurring failure, instead of every occurrence.
package struct Outage: Sendable {
    private let work: String
    private let logger: Logger
    private var reason: String?

    /// - Parameter work: the rest of the log message "cannot …".
    package init(_ work: String, logger: Logger) { (self.work, self.logger) = (work, logger) }

    package mutating func note(_ error: any Error) {
        let text: String = ErrorText.describe(error)
        if reason != text { logger.warning("cannot \(work); retrying", metadata: ["error": "\(text)"]) }
        reason = text
    }

    package mutating func pause(after error: any Error) async throws {
        note(error)
        try await Task.sleep(for: .milliseconds(.random(in: 250...750)))
    }

    package mutating func end() {
        if reason.take() != nil { logger.notice("able to \(work) again") }
    }
}
