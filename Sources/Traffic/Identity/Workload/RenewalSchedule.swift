import ApusPrimitives
import ApusResilience

/// When a workload asks for its next certificate. It counts from the moment of receipt on a monotonic clock, so a wrong time of
/// day changes nothing.
struct RenewalSchedule {
    /// Of what a certificate had left when it came. The spread takes apart workloads that started together.
    static let renewalShare = 0.45...0.55
    /// While there is no certificate, and so a service waits.
    static let maxFirstBackoff = Duration.seconds(4)
    /// The longest wait between two attempts is this part of a life: a minute of an hour.
    static let backoffsInLife = 60

    private(set) var due: MonotonicTime
    private(set) var expires: MonotonicTime?
    /// Since the last certificate.
    private(set) var failures = 0
    private var maxBackoff = maxFirstBackoff

    init(at now: MonotonicTime) {
        due = now
    }

    /// - Parameters:
    ///   - left: what it had left when it was signed: less than `life` where its issuer ends earlier.
    ///   - age: since then; more than zero for one that is read from the disk.
    mutating func received(
        life: Duration, left: Duration, age: Duration = .zero, at now: MonotonicTime,
        using random: inout some RandomNumberGenerator
    ) {
        (failures, maxBackoff, expires) = (0, life / Self.backoffsInLife, now + (left - age))
        // Ever shorter certificates below an issuer that expires must not make for ever faster renewals.
        let wait = max(left * Double.random(in: Self.renewalShare, using: &random), maxBackoff)
        due = now + max(wait - age, .zero)
    }

    mutating func failed(at now: MonotonicTime, using random: inout some RandomNumberGenerator) {
        failures += 1
        let backoff = Backoff(from: maxBackoff / 32, to: maxBackoff)
        due = now + backoff.delay(afterFailures: failures) * Double.random(in: 0.5...1, using: &random)
    }
}
