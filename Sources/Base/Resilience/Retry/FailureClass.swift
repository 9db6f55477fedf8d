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

/// A mistake in the program that shows only when background work runs.
package struct ProgramError: ClassifiedError, CustomStringConvertible {
    package let description: String

    /// - Parameter message: says what is wrong, and how to fix it.
    package init(_ message: String) { description = message }

    package var failureClass: FailureClass { .programError }
}
