import ApusPrimitives
import ApusResilience
import Crypto

/// Limits the guesses that one client address has at the console's own tokens.
final class TokenThrottle: Sendable {
    /// The length of a generated token. A shorter one may have been chosen by a person.
    private static let minUnguessableBytes = 32

    private let digests: Set<SHA256.Digest>
    private let throttle = Locked(LoginThrottle())

    /// Returns nil if all tokens are too long to guess: a lockout would then only do harm.
    init?(tokens: [String]) {
        guard tokens.contains(where: { $0.utf8.count < Self.minUnguessableBytes }) else { return nil }
        digests = Set(tokens.map(Gate.digest))
    }

    /// Counts a wrong token, and returns how long the address has to wait, if at all.
    ///
    /// The right token does not reset the count, because exporters send it all the time.
    func backoff(after token: String, from address: String) -> Duration? {
        let (isRight, now) = (digests.contains(Gate.digest(token)), TimeSource.continuous.now())
        return throttle.withLock {
            isRight ? $0.backoff(of: address, at: now) : $0.begin(address, limits: .init(), at: now)
        }
    }
}
