import ApusResilience
import ApusSQL

/// The reason why a message is delivered again without having used an attempt.
package enum Postponement: String, Sendable, CaseIterable {
    case unreadable, outage

    private static let minDelay: Duration = .milliseconds(250)

    /// Returns nil for an error that counts as a failed attempt.
    package init?(after error: any Error) {
        if error is UnreadableMessage {
            self = .unreadable
        } else if error is HandlerOutage || (error as? SQLError)?.isOutage == true {
            self = .outage
        } else {
            return nil
        }
    }

    /// Returns the backoff of a message that was published `age` ago. No attempt is counted, so it grows with the age.
    package func delay(atAge age: Duration) -> Duration {
        min(max(age / 4, Self.minDelay), self == .unreadable ? .seconds(10) : .seconds(30))
    }

    /// Returns a nack with a marker in its reason.
    package func verdict(delay: Duration, reason: String) -> Verdict { .nack(delay: delay, reason: prefix + reason) }

    fileprivate var prefix: String { "apus-\(rawValue): " }
}

extension Verdict {
    /// The verdict that returns a delivery without using an attempt.
    package static let returned: Verdict = Postponement.outage.verdict(delay: .zero, reason: "it was not handled")

    /// Nil unless this is a nack that costs no attempt.
    package var postponement: Postponement? {
        guard case .nack(_?, let reason) = self else { return nil }
        return Postponement.allCases.first { reason.utf8.starts(with: $0.prefix.utf8) }
    }
}

extension SQLError {
    /// Whether the database is at fault, and not the handler's statement or values.
    fileprivate var isOutage: Bool {
        // A handler's own statements can cause these, so they count as an outage only in a statement of the inbox.
        if [.readOnly, .permissionDenied].contains(code) { return sql?.contains(/apus_(keyed_)?inbox/) == true }
        return failureClass == .outage
    }
}
