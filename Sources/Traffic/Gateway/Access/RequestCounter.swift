import ApusCoordination
import ApusJSON
import ApusPrimitives
import ApusResilience
import Logging
import ServiceLifecycle

/// Counts the requests for one rate limit. It is shared by all event loops, and survives configuration reloads.
final class RequestCounter: Sendable {
    enum Bucket: Hashable {
        case address(UInt128?)
        /// The hash of a user name or header value, which is stored instead of the text to bound memory use.
        case text(Int)
        case all
    }

    private struct State {
        var limit: RateLimit
        var local: KeyedRateLimiter<Bucket>
        var sharing: (group: ServiceGroup, task: Task<Void, any Error>)?
    }

    /// The maximum number of token buckets, one per key. While all are in use, new keys share one overflow bucket.
    static let maxBuckets = 100_000

    let quota: SharedQuota?
    private let state: Locked<State>
    private let time: TimeSource

    init(_ limit: RateLimit, store: (any CoordinationStore)?, time: TimeSource, logger: Logger) throws(GatewayError) {
        guard store != nil || !limit.isShared else {
            throw .invalid("the shared rate limit '\(limit.name)' needs a store (--endpoints, or quotaStore in Swift)")
        }
        quota = (limit.isShared ? store : nil).map {
            SharedQuota("gateway.\(limit.name)", configuration: limit.quota, store: $0, time: time, logger: logger)
        }
        state = Locked(State(limit: limit, local: KeyedRateLimiter(limit.name, configuration: limit.part(of: 1))))
        self.time = time
    }

    func rejection(for bucket: Bucket) -> Problem? {
        let status = quota?.status
        do throws(ResilienceError) {
            if bucket == .all, let quota, ![.starting, .stopped].contains(status?.standing) {
                _ = try quota.acquire(until: nil)
            } else {
                try countLocally(bucket, gateways: max(1, status?.instances ?? 1))
            }
            return nil
        } catch {
            let limit = state.withLock { $0.limit }
            var problem = Problem.tooManyRequests("The limit is \(limit.summary).", retryAfter: error.retryAfter)
            problem.extensions["policy"] = "rate-limit"
            return problem
        }
    }

    /// Counts a request locally, against the limit divided by the number of `gateways`. Limits per address, user or
    /// header are always counted this way, since coordinating each bucket through the store would overload the store.
    private func countLocally(_ bucket: Bucket, gateways: Int) throws(ResilienceError) {
        try state.withLock { state throws(ResilienceError) in
            let (now, part) = (time.now(), state.limit.part(of: gateways))
            if state.local.configuration != part { state.local.reconfigure(part, at: now) }
            _ = try state.local.acquire(for: bucket, at: now)
        }
    }

    func enforce(_ limit: RateLimit, logger: Logger) {
        quota?.reconfigure(limit.quota)
        state.withLock { state in
            state.limit = limit
            guard let quota, state.sharing == nil else { return }
            let group = ServiceGroup(services: [quota], logger: logger)
            // `quota` is a background service that must run until `retire` stops it. An ordinary task would stop
            // earlier, because it inherits the caller's graceful shutdown signal. A detached task does not.
            state.sharing = (group, Task.detached { try await group.run() })
        }
    }

    /// Stops sharing the quota, which releases this gateway's share to the other gateways.
    func retire() async {
        guard let (group, task) = state.withLock({ $0.sharing.take() }) else { return }
        await group.triggerGracefulShutdown()
        _ = await task.result
    }
}

extension RateLimit {
    fileprivate var quota: QuotaShares.Configuration { .init(permits: requests, per: per, burst: burst) }

    fileprivate func part(of gateways: Int) -> KeyedRateLimit {
        KeyedRateLimit(
            .init(algorithm: .gcra, permits: requests, per: per * gateways, burst: max(1, burst / gateways)),
            maxKeys: RequestCounter.maxBuckets)
    }
}
