/// What an error means for the background work that threw it: a job, a step of a workflow or saga, or an event handler.
///
/// All of them ask this one classifier. docs/reference/failures.md has the table.
package enum FailureClass: Hashable, Sendable {
    /// Something that the work needs is unavailable. It is retried, and for a limited time that costs no attempt.
    case outage
    /// Another attempt may succeed. It is the class of every error that says nothing else.
    case temporary
    /// The work was rejected, and another attempt would be rejected too.
    case permanent
    /// The program is at fault. Neither a retry nor a compensation helps, so the run waits for an operator.
    case programError

    package init(of error: any Error) {
        self = (error as? any ClassifiedError)?.failureClass ?? .temporary
    }
}

extension RetryDecision {
    /// Returns the decision that follows from the `FailureClass` of `error`. It is the default of saga steps.
    package static func inBackground(_ error: any Error) -> RetryDecision {
        switch FailureClass(of: error) {
        case .permanent, .programError: .stop
        case .outage, .temporary: (error as? any ClassifiedError)?.retryAfter.map { .retryAfter($0) } ?? .retry
        }
    }
}

/// An error that knows what it means for background work.
package protocol ClassifiedError: Error {
    var failureClass: FailureClass { get }
    /// The minimum delay before the next attempt; nil if the error asks for none.
    var retryAfter: Duration? { get }
}

extension ClassifiedError {
    package var retryAfter: Duration? { nil }
}

extension ResilienceError: ClassifiedError {
    package var failureClass: FailureClass {
        // A policy that gave up has the error of its last attempt as the cause.
        isBeforeSending ? .outage : cause.map(FailureClass.init(of:)) ?? .temporary
    }
}
