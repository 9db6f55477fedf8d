/// An error that says whether the failed call was sent. Sagas and workflows retry unsent calls for longer.
package protocol SendingError: Error {
    /// Whether the last attempt found no instance, could not connect, or was rejected by the caller's own policy.
    /// An earlier attempt of the same call may still have taken effect.
    var wasNotSent: Bool { get }
}

extension ResilienceError: SendingError {
    package var wasNotSent: Bool { isBeforeSending || (cause as? any SendingError)?.wasNotSent == true }
}
