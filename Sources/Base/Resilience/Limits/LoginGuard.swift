public import ApusChannels
import ApusPrimitives

/// Runs password checks under a `LoginThrottle`.
///
/// The throttle blocks an account after too many failures, and it counts a check that is still running as a failure.
/// Many concurrent logins can therefore block an account, even with the right password. To avoid rejecting them, the
/// guard makes a blocked attempt wait for the account's running checks and then try again.
public final class LoginGuard: Sendable {
    /// The account has had too many wrong passwords.
    public struct BlockedError: Error {
        /// The time until the next attempt is allowed.
        public let retryAfter: Duration
    }

    /// The maximum number of login attempts that may be queued behind unfinished attempts. Further ones are rejected.
    private static let maxWaiting = 1_024

    private struct State {
        var throttle = LoginThrottle()
        var undecided: [String: (count: Int, change: Signal<Void>)] = [:]
        var waiting = 0
    }

    private let time: TimeSource
    private let state = Locked(State())

    /// Creates a guard with no recorded failures.
    public init(time: TimeSource = .continuous) {
        self.time = time
    }

    /// Runs the password check `check` unless the account is blocked, and returns its result. `check` must return nil
    /// for a wrong password, which counts as a failed login. If it throws, no failure is counted.
    ///
    /// - Parameter account: the account's canonical name, which must be of bounded length.
    /// - Throws: `BlockedError`, `CancellationError`, or the error of `check`.
    public func attempt<Value>(
        _ account: String, limits: LoginThrottle.Limits = .init(), _ check: () async throws -> Value?
    ) async throws -> Value? {
        while let change = try begin(account, limits) {
            defer { state.withLock { $0.waiting -= 1 } }
            try await change.value
        }
        do {
            let value = try await check()
            let isRight = value != nil
            end(account) { if isRight { $0.succeed(account) } }
            return value
        } catch {
            end(account) { $0.abandon(account) }
            throw error
        }
    }

    /// Tries to start a login attempt.
    ///
    /// - Returns: nil if the attempt has started. If it must first wait for other attempts on the account to finish,
    ///   the result is a signal. Wait for that signal, and then try again.
    /// - Throws: `BlockedError` if the account is blocked.
    private func begin(_ account: String, _ limits: LoginThrottle.Limits) throws -> Signal<Void>? {
        try state.withLock { state -> Signal<Void>? in
            guard let backoff = state.throttle.begin(account, limits: limits, at: time.now()) else {
                state.undecided[account, default: (0, Signal())].count += 1
                return nil
            }
            guard let others = state.undecided[account], state.waiting < Self.maxWaiting else {
                throw BlockedError(retryAfter: backoff)
            }
            state.waiting += 1
            return others.change
        }
    }

    private func end(_ account: String, _ record: @Sendable (inout LoginThrottle) -> Void) {
        let change = state.withLock { state -> Signal<Void>? in
            record(&state.throttle)
            guard let (count, change) = state.undecided[account] else { return nil }
            state.undecided[account] = count > 1 ? (count - 1, Signal()) : nil
            return change
        }
        change?.send()
    }
}
