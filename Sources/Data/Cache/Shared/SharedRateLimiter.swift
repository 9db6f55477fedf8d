import ApusObservability
import ApusPrimitives
public import ApusResilience
public import Logging

/// A per-key rate limit across all instances: a token bucket in a `CacheStore`, with one call for each decision.
///
/// ```swift
/// let logins = SharedRateLimiter("logins", permits: 10, per: .seconds(60), instances: 3, store: redis)
/// try await logins.run(for: address) { try await logIn(request) }
/// ```
///
/// While the store is unavailable, slow or full, each instance enforces its share of the limit locally.
public final class SharedRateLimiter: Sendable {
    /// A longer key is counted by this instance alone.
    package static let maxKeyBytes = 1_024

    public let name: String
    public let configuration: RateLimiter.Configuration
    private let store: any CacheStore
    private let guardian: StoreGuard
    private let time: TimeSource
    /// The fallback limiter. It stores keyed hashes, so that a long key takes no more memory than a short one.
    private let local: Locked<(limiter: KeyedRateLimiter<Int>, decisions: Int)>

    /// - Parameters:
    ///   - name: all limiters with this name on the store count together.
    ///   - permits: with `per`, `burst` and `maxWait` as in `RateLimiter.Configuration`.
    ///   - instances: the number of shares into which the limit is split without the store; at least 1.
    ///   - storeTimeout: how long a decision waits for the store.
    public init(
        _ name: String, permits: Int, per: Duration = .seconds(1), burst: Int? = nil, maxWait: Duration = .zero,
        instances: Int = 1, store: any CacheStore, storeTimeout: Duration = .milliseconds(250),
        time: TimeSource = .continuous, logger: Logger = Logger(label: "apus.limits")
    ) {
        configuration = .init(permits: permits, per: per, burst: burst, maxWait: maxWait)
        (self.name, self.store, self.time) = (name, store, time)
        guardian = StoreGuard(timeout: storeTimeout, time: time, logger: logger.lateBound)
        let shares = min(max(instances, 1), 1_000_000)
        let share = RateLimiter.Configuration(
            algorithm: .gcra, permits: permits, per: configuration.per * shares,
            burst: configuration.effectiveBurst / shares, maxWait: maxWait)
        local = Locked((KeyedRateLimiter(name, configuration: KeyedRateLimit(share, maxKeys: 100_000)), 0))
    }

    /// How many decisions were made without the store.
    public var localDecisions: Int { local.withLock { $0.decisions } }

    /// Takes or reserves `permits` for the key, like `RateLimiter.acquire`.
    ///
    /// - Returns: how long the caller must wait before its call.
    /// - Throws: a `ResilienceError` with the code `.rateLimited`; `CancellationError`.
    public func acquire(_ permits: Int = 1, for key: String = "", until deadline: Deadline? = .current) async throws
        -> Duration
    {
        guard permits > 0 else { return .zero }
        guard permits <= configuration.effectiveBurst else { throw denial("\(permits) permits requested in one call") }
        let allowedWait = max(
            .zero, min(configuration.maxWait, deadline?.remaining(at: time.now()) ?? configuration.maxWait))
        if key.utf8.count <= Self.maxKeyBytes,
            let wait = try? await guardian.call({
                try await store.reserve(
                    permits, of: storeKey("limit", name, key), limit: configuration, maxWait: allowedWait)
            })
        {
            guard wait > allowedWait else { return wait }
            throw denial(
                "\(permits == 1 ? "the next permit" : "\(permits) permits") in \(DurationText.rounded(wait))",
                after: wait - allowedWait)
        }
        try Task.checkCancellation()
        let (hash, now) = (key.hashValue, time.now())
        return try local.withLock { local in
            local.decisions += 1
            return try local.limiter.acquire(permits, for: hash, at: now, until: deadline)
        }
    }

    /// Waits for the permits and calls `body`. A cancelled wait does not return its permits.
    ///
    /// - Throws: as `acquire`, without calling `body`; or what `body` throws.
    public func run<Value>(_ permits: Int = 1, for key: String = "", _ body: () async throws -> Value) async throws
        -> Value
    {
        let wait = try await acquire(permits, for: key)
        if wait > .zero { try await time.sleep(for: wait) }
        return try await body()
    }

    private func denial(_ text: String, after wait: Duration? = nil) -> ResilienceError {
        let rule =
            "\(configuration.permits) in \(DurationText.rounded(configuration.per)), with a burst of \(configuration.effectiveBurst)"
        return ResilienceError(
            code: .rateLimited, message: "\(text); the limit for all instances is \(rule)", policy: name,
            retryAfter: wait)
    }
}
