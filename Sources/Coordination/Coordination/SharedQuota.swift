import ApusKV
import ApusObservability
public import ApusPrimitives
public import ApusResilience
import ApusRuntime
public import Logging
public import ServiceLifecycle

/// A rate limit for all instances of a service together.
///
/// Each instance has a share, according to all demands, and admits calls with a local limiter: no call waits for the
/// store. `run` adjusts the shares through the store every `interval`, in transactions that never let their sum exceed
/// the limit. While the store is unavailable, an instance keeps its share; after a lease time it uses the smaller of
/// that and an equal share, and after another one an equal share. It recovers with the store.
///
/// ```swift
/// let quota = SharedQuota("emails", configuration: .init(permits: 500, per: .seconds(60)), store: store, logger: logger)
/// try await quota.run { try await send(mail) }                    // with `quota` in the service group
/// ```
public final class SharedQuota: Sendable, Service {
    /// The current share of an instance, and the reason for it.
    public struct Status: Hashable, Sendable {
        /// The permits in each period `per`.
        public let share: Double
        public let standing: QuotaShares.Standing
        /// The number of instances when the store was last read.
        public let instances: Int
    }

    struct State {
        var shares: QuotaShares
        var lease: LeaseID?
    }

    public static let defaultLeaseTTLSeconds: Int64 = 5
    public static let defaultInterval = Duration.milliseconds(500)

    public let name: String
    let store: any CoordinationStore
    let instance: String
    let ttlSeconds: Int64
    let interval: Duration
    let time: TimeSource
    let logger: Logger
    let state: Locked<State>

    /// - Parameters:
    ///   - name: identifies the limit; all instances with the same name share it.
    ///   - instance: a name for operators who inspect the store.
    ///   - leaseTTLSeconds: how long the share of a dead instance is kept, and how long an instance without the store
    ///     keeps its own; at least 1.
    ///   - interval: how often the shares are adjusted; at least 10 ms.
    public init(
        _ name: String, configuration: QuotaShares.Configuration, instance: String = "", store: any CoordinationStore,
        leaseTTLSeconds: Int64 = defaultLeaseTTLSeconds, interval: Duration = defaultInterval,
        time: TimeSource = .continuous, logger: Logger
    ) {
        self.name = name
        self.store = store
        self.instance = instance
        ttlSeconds = max(leaseTTLSeconds, 1)
        self.interval = max(interval, .milliseconds(10))
        self.time = time
        self.logger = logger.lateBound
        state = Locked(
            State(
                shares: QuotaShares(
                    name, configuration: configuration, lifetime: .seconds(ttlSeconds), at: time.now())))
    }

    public var status: Status {
        let now = time.now()
        let shares = state.withLock { $0.shares }
        return Status(
            share: Double(shares.share(at: now)) / Double(QuotaShares.unit), standing: shares.standing(at: now),
            instances: shares.instances)
    }

    /// Takes `permits` of this instance's share, now or in advance: as `RateLimiter.acquire`.
    ///
    /// - Returns: how long the caller must wait before its call.
    /// - Throws: a `ResilienceError` with the code `.rateLimited`; also before `run` has started and after it has
    ///   ended.
    public func acquire(_ permits: Int = 1, until deadline: Deadline? = .current) throws(ResilienceError) -> Duration {
        let now = time.now()
        return try state.withLock { state throws(ResilienceError) in
            try state.shares.acquire(permits, at: now, until: deadline, retryAfter: interval)
        }
    }

    /// Returns permits that were taken in advance and will not be used: as `RateLimiter.giveBack`.
    public func giveBack(_ permits: Int = 1, due: MonotonicTime) {
        state.withLock { $0.shares.giveBack(permits, due: due, at: time.now()) }
    }

    /// Takes `permits` and waits until they are due; a cancelled wait returns them.
    ///
    /// - Throws: as `acquire`, without waiting; `CancellationError`.
    public func wait(_ permits: Int = 1) async throws {
        let wait = try acquire(permits)
        guard wait > .zero else { return }
        let due = time.now() + wait
        do {
            try await time.sleep(until: due)
        } catch {
            giveBack(permits, due: due)
            throw error
        }
    }

    /// Waits for `permits`, and then calls `body`.
    ///
    /// - Throws: as `wait`, without calling `body`; or what `body` throws.
    public func run<Value>(_ permits: Int = 1, _ body: () async throws -> Value) async throws -> Value {
        try await wait(permits)
        return try await body()
    }

    /// Changes the limit. A lower one holds overall once every instance has it and `run` has adjusted the shares.
    public func reconfigure(_ configuration: QuotaShares.Configuration) {
        let now = time.now()
        state.withLock { $0.shares.reconfigure(configuration, at: now) }
    }

    /// Adjusts the shares until graceful shutdown, which releases this instance's share, or cancellation, after which
    /// it expires. Afterwards every call is rejected.
    public func run() async throws {
        state.withLock { $0.shares.start(at: time.now()) }
        defer { state.withLock { $0.shares.stop(at: time.now()) } }
        try await runUntilShutdown { try await self.settleForEver() }
        await giveUp()
    }
}
