/// An error that says whether the failed call was sent. For a limited time, sagas and workflows retry an unsent call
/// without counting the attempts against `RetryPolicy.maxAttempts`.
package protocol SendingError: Error {
    /// Whether the last attempt found no instance, could not connect, or was rejected by the caller's own policy.
    /// An earlier attempt of the same call may still have taken effect.
    var wasNotSent: Bool { get }
}

extension ResilienceError: SendingError {
    package var wasNotSent: Bool { isBeforeSending || (cause as? any SendingError)?.wasNotSent == true }
}
