/// The conditions for retrying a request. The retry budget of the destination always applies.
package struct RetryPlan: Hashable, Sendable {
    package static let maxRetries = 100

    /// The maximum number of attempts, including the first.
    package var maxAttempts = 3
    /// Whether a request is resent, without using up an attempt, if the instance has just closed a reused connection or
    /// sent REFUSED_STREAM. Set only if the user has not configured `maxAttempts`.
    package var resendsAfterIdleClose: Bool = false
    package var honoursIdempotencyKey = false
    package var repeatsAnyMethod = false
    package var statuses: Set<Int> = [503]
    package var grpcStatuses: Set<Int> = []
    package var onConnectFailure = true
    /// Whether to retry after a lost connection or after `perTryTimeout`.
    package var onReset = true
    /// The status of the response when the last attempt loses its connection.
    package var statusAfterReset: Int = 502
    package var perTryTimeout: Duration?
    package var backoff: Duration?
    /// Whether an instance is tried again when no other is left.
    package var reusesInstances = false

    package init() {}

    /// Returns a plan for a policy that lists its retry conditions, which then apply to every method.
    package static func explicit(statuses: Set<Int> = []) -> RetryPlan {
        var plan = RetryPlan()
        (plan.statuses, plan.repeatsAnyMethod, plan.reusesInstances) = (statuses, true, true)
        return plan
    }
}
