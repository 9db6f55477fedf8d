public import ApusPrimitives

/// The time after which a response is no longer useful.
///
/// It is set at the edge of the system and can only shrink. `current` propagates it to child tasks, and a header
/// propagates it to the next service.
public struct Deadline: Sendable {
    /// The time of expiry, on the timeline of the `TimeSource` in use.
    public let expires: MonotonicTime

    /// Identifies the task that is cancelled at `expires`; nil if nothing enforces the deadline.
    var enforcer: DeadlineEnforcer?

    public init(expires: MonotonicTime) {
        self.expires = expires
    }

    @usableFromInline
    init(expires: MonotonicTime, by enforcer: DeadlineEnforcer) {
        self.expires = expires
        self.enforcer = enforcer
    }

    public init(after duration: Duration, from now: MonotonicTime) {
        expires = now + duration
    }

    /// The deadline of the current task; nil if there is none.
    @TaskLocal public static var current: Deadline?

    /// Returns the remaining time, which is never negative.
    public func remaining(at now: MonotonicTime) -> Duration {
        max(expires - now, .zero)
    }

    /// Returns whether `now` is at or after `expires`.
    public func hasPassed(at now: MonotonicTime) -> Bool {
        now >= expires
    }

    /// Returns the error to throw for this expired deadline, with the interrupted work's error as `cause`.
    public func error(at now: MonotonicTime, cause: (any Error)? = nil) -> ResilienceError {
        ResilienceError(
            code: .deadlineExceeded, message: "the deadline passed \(DurationText.rounded(now - expires)) ago",
            policy: "deadline",
            cause: cause)
    }
}

extension Deadline: Hashable, Comparable {
    public static func == (left: Deadline, right: Deadline) -> Bool {
        left.expires == right.expires
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(expires)
    }

    public static func < (left: Deadline, right: Deadline) -> Bool {
        left.expires < right.expires
    }
}
