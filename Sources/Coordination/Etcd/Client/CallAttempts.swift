import ApusGRPC
import ApusPrimitives
import ApusResilience

/// The retry state of one call. Pure, except for the jitter.
struct CallAttempts {
    enum Decision: Hashable {
        case after(Duration)
        case giveUp
    }

    let method: EtcdMethod
    /// The number of endpoints.
    let count: Int
    let start: MonotonicTime
    let unreachableTimeout: Duration
    var end = MonotonicTime.distantFuture
    private(set) var failures: [GRPCError?]
    /// The number of failovers since the last backoff.
    private var moves = 0
    private var waits = 0
    private var tokens = 0

    /// The initial backoff between two rounds over all endpoints.
    static let firstWait = Duration.milliseconds(20)
    static let longestWait = Duration.milliseconds(500)
    /// The maximum number of token renewals in one call; beyond that, the token is not the problem.
    static let mostTokens = 3
    /// The lower limit when `attemptTimeout` halves the remaining time.
    static let shortestAttempt = Duration.milliseconds(500)

    init(method: EtcdMethod, count: Int, start: MonotonicTime, unreachableTimeout: Duration) {
        self.method = method
        self.count = count
        self.start = start
        self.unreachableTimeout = unreachableTimeout
        failures = Array(repeating: nil, count: count)
    }

    /// Returns the next attempt's timeout, if any. A read leaves time for another endpoint, in case this one hangs.
    func attemptTimeout(at now: MonotonicTime) -> Duration? {
        guard end < .distantFuture else { return nil }
        let left = max(end - now, .zero)
        guard method.effect == .none, count > 1 else { return left }
        return min(left, max(left / 2, Self.shortestAttempt))
    }

    mutating func failed(_ error: GRPCError, at index: Int) {
        failures[index] = error
    }

    mutating func decide(_ next: NextAttempt, at now: MonotonicTime) -> Decision {
        guard now < end else { return .giveUp }
        switch next {
        case .none: return .giveUp
        case .withNewToken:
            tokens += 1
            return tokens > Self.mostTokens ? .giveUp : .after(.zero)
        case .again: return wait(until: end, at: now)
        case .elsewhere:
            moves += 1
            if moves < count { return .after(.zero) }
            // Every endpoint has failed. If all are unreachable, `unreachableTimeout` limits the retries too.
            moves = 0
            let isUnreachable = failures.allSatisfy { $0.map { $0.reach == .notSent } ?? false }
            return wait(until: isUnreachable ? min(end, start + unreachableTimeout) : end, at: now)
        }
    }

    private mutating func wait(until limit: MonotonicTime, at now: MonotonicTime) -> Decision {
        waits += 1
        let wait = Backoff(from: Self.firstWait, to: Self.longestWait).delay(afterFailures: waits, jitter: 0.7...1.3)
        return now + wait < limit ? .after(wait) : .giveUp
    }

    /// Returns the error for the caller, with the reason for each endpoint if none was reachable.
    func summary(of error: GRPCError, _ endpoints: [EtcdEndpoint]) -> GRPCError {
        let known = failures.compactMap { $0 }
        guard error.code == .unavailable, error.reach == .notSent, known.allSatisfy({ $0.reach == .notSent }) else {
            return error
        }
        let reasons = zip(endpoints, failures).compactMap { endpoint, failure in
            failure.map { "\(endpoint): \($0.connectFailure)" }
        }
        let subject = reasons.count == 1 ? "the endpoint cannot be reached" : "no endpoint can be reached"
        var summary = GRPCError(.unavailable, "\(subject) (\(reasons.joined(separator: "; ")))")
        summary.reach = .notSent
        return summary
    }

    var cancelled: GRPCError {
        var error = GRPCError(.cancelled, "the call was cancelled", cause: CancellationError())
        // A backoff follows only attempts that are safe to repeat.
        error.reach = .notSent
        return error
    }
}
