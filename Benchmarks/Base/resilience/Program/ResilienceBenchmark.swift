import Allocations
import ApusResilience

/// `resilience-benchmark ROW OPERATIONS` measures a policy around an empty call, and prints the allocations per call.
/// For each slice of the operations, it then prints the nanoseconds per call and those of a fixed reference workload
/// (the slower of its runs just before and after). `Benchmarks/Base/resilience/run.py` runs it, alternating with Go.
@main
struct ResilienceBenchmark {
    private static let slice = 2_500

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count == 3, let row = Row(rawValue: arguments[1]), let operations = Int(arguments[2]) else {
            print("usage: resilience-benchmark ROW OPERATIONS")
            print("rows: \(Row.allCases.map(\.rawValue).joined(separator: " "))")
            return
        }
        let policy = row.policy
        // Runs off the main actor. One slice warms up, so that one-time allocations are not counted. Time and
        // allocations are measured in separate runs.
        let figures = try await Task.detached {
            try await row.call(policy, slice)
            let before = allocations_so_far()
            try await row.call(policy, slice)
            let allocations = allocations_so_far() - before
            count_allocations(false)
            var slices: [(took: Duration, yardstick: Duration)] = []
            var previous = yardstick()
            for _ in 0..<max(operations / slice, 1) {
                let start = ContinuousClock.now
                try await row.call(policy, slice)
                let took = ContinuousClock.now - start
                let next = yardstick()
                slices.append((took, max(previous, next)))
                previous = next
            }
            return (slices: slices, allocations: allocations)
        }.value
        print(Double(figures.allocations) / Double(slice))
        for (took, yardstick) in figures.slices {
            print(took / .nanoseconds(1) / Double(slice), yardstick / .nanoseconds(1))
        }
    }

    /// The reference workload, which keeps all execution units of a core busy for about 50 µs. It slows down when
    /// another hardware thread uses the same core, such as a noisy neighbour on the host.
    @inline(never)
    private static func yardstick() -> Duration {
        let start = ContinuousClock.now
        // The six dependency chains are independent of each other.
        var (a, b, c, d, e, f) = (
            seed, seed ^ 0x9E37_79B9, seed ^ 0x85EB_CA6B, seed ^ 0xC2B2_AE35, ~seed, seed << 32 | 1
        )
        for iteration in 0..<UInt64(12_000) {
            a = (a ^ (a >> 29)) &+ (a << 7)
            b = (b ^ (b << 13)) &+ (b >> 7)
            c = (c &+ (c >> 3)) ^ (c << 17)
            d = d &* 0x5851_F42D_4C95_7F2D &+ iteration
            e = (e ^ (e >> 11)) &+ (e << 5)
            f = (f &+ (f << 2)) ^ (f >> 31)
        }
        let took = ContinuousClock.now - start
        // Storing the result keeps the compiler from removing the work or folding it into a constant.
        seed = a ^ b ^ c ^ d ^ e ^ f
        return took
    }

    nonisolated(unsafe) private static var seed: UInt64 = 0x9E37_79B9_7F4A_7C15
}

/// The combinations of policies that are measured.
enum Row: String, CaseIterable {
    case off, deadline, bulkhead, retry, breaker, standard, everything
    case loadShedding = "load-shedding"
    case adaptiveBreaker = "adaptive-breaker"
    case rateLimit = "rate-limit"
    case attemptTimeout = "attempt-timeout"
    /// The caller has a deadline of its own, as it does behind a server that sets one.
    case nested
    /// The call yields once, so that it does not complete synchronously.
    case waiting
    /// The policy has an observer for its events.
    case observed
    /// No policy, only an immediate task that sets a value. A body that a deadline can cancel needs such a task.
    case task

    private typealias Parts = ResiliencePolicy.Configuration

    @TaskLocal private static var value = 0

    /// A limit that no caller can reach, so that no call is rejected.
    private static let generous = RateLimiter.Configuration(permits: 1_000_000_000)

    var policy: ResiliencePolicy {
        var parts = Parts.off
        switch self {
        case .off, .task: break
        case .deadline: parts.deadline = Parts.standard.deadline
        case .rateLimit: parts.rateLimit = Self.generous
        case .loadShedding: parts.loadShedding = Parts.standard.loadShedding
        case .bulkhead: parts.bulkhead = Parts.standard.bulkhead
        case .adaptiveBreaker: parts.adaptiveBreaker = AdaptiveBreaker.Configuration()
        case .retry: (parts.retry, parts.retryBudget) = (Parts.standard.retry, Parts.standard.retryBudget)
        case .breaker: parts.breaker = Parts.standard.breaker
        case .attemptTimeout: parts.attemptTimeout = Parts.standard.attemptTimeout
        case .standard, .waiting: parts = .standard
        case .nested:
            parts = .standard
            parts.attemptTimeout = nil
        case .everything:
            parts = .standard
            parts.rateLimit = Self.generous
        case .observed: return ResiliencePolicy("callee", .standard) { _ in }
        }
        return ResiliencePolicy("callee", parts)
    }

    func call(_ policy: ResiliencePolicy, _ operations: Int) async throws {
        switch self {
        case .waiting: for _ in 0..<operations { try await policy.run { _ in await Task.yield() } }
        case .nested:
            // This deadline is earlier than the policy's own, and is never reached.
            for first in stride(from: 0, to: operations, by: 10_000) {
                let deadline = Deadline(after: .seconds(5), from: TimeSource.continuous.now())
                try await deadline.run {
                    for _ in first..<min(operations, first + 10_000) { try await policy.run { _ in } }
                }
            }
        case .task: for _ in 0..<operations { Task.immediate { Self.$value.withValue(1) {} } }
        default: for _ in 0..<operations { try await policy.run { _ in } }
        }
    }
}
