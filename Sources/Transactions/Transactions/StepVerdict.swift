/// What follows a failed attempt of a job or of a workflow's step.
enum StepVerdict: Hashable, Sendable {
    case retry(after: Duration)
    /// The error is permanent.
    case failed
    /// The retry policy allows no further attempt.
    case exhausted
    /// The error is a programming error, so the run waits for an operator.
    case parked
}
