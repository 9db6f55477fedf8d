import ApusCache
import ApusRedis
import TestSupport
import TestTiers

/// Where a check runs.
enum Engine: Sendable, CustomStringConvertible {
    case embedded
    case redis(RedisDeployment.Kind, version: Int = 3)

    static var inTier: [Engine] {
        Tier.cases([embedded], system: [redis(.alone, version: 2)] + RedisDeployment.Kind.allCases.map { redis($0) })
    }

    var description: String {
        if case .redis(let kind, let version) = self { "\(kind), RESP\(version)" } else { "embedded" }
    }
}

/// A store as several instances see it, with a name that no other check uses.
struct Stage: Sendable {
    let name = "test\(UInt32.random(in: 0 ... .max))"
    let origin = Origin()
    let background: Background
    let url: String?
    private let embedded = EmbeddedCacheStore()

    static func on(_ engine: Engine, _ body: (Stage) async throws -> Void) async throws {
        guard case .redis(let kind, let version) = engine else { return try await at(nil, body) }
        try await at("\(try await RedisDeployment.shared(kind).url)?protocol=\(version)", body)
    }

    static func at(_ url: String?, _ body: (Stage) async throws -> Void) async throws {
        try await Background.with { try await body(Stage(background: $0, url: url)) }
    }

    /// On Redis, with a client of its own.
    func store(replicas: Int = 0, timeout: Duration = .seconds(30)) throws -> any CacheStore {
        guard let url else { return embedded }
        var settings = RedisSettings()
        settings.timeout = timeout
        return RedisStore(
            background.run(try RedisClient(url: url, settings: settings, logger: quiet)), replicas: replicas)
    }

    /// An instance that runs and watches.
    func cache(_ change: (inout CacheSettings) -> Void = { _ in }) async throws -> Cache<Int> {
        try await watching(
            Cache(
                name, store: try store(), settings: CacheSettings(test: change), origin: origin.versioned, logger: quiet
            ))
    }

    func watching<Value>(_ cache: Cache<Value>) async throws -> Cache<Value> {
        background.run(cache)
        try await eventually { cache.statistics.isWatching }
        return cache
    }

    func locks(_ holder: String, ttlSeconds: Int64 = 120) throws -> BestEffortLockClient {
        BestEffortLockClient(store: try store(), holder: holder, leaseTTLSeconds: ttlSeconds, logger: quiet)
    }

    /// No permit comes back during a test.
    func limiter(permits: Int, maxWait: Duration = .zero) throws -> SharedRateLimiter {
        SharedRateLimiter(
            name, permits: permits, per: .seconds(86_400), maxWait: maxWait, store: try store(),
            storeTimeout: .seconds(30),
            logger: quiet)
    }
}

/// What must hold on every engine.
struct StoreCheck: Sendable, CustomStringConvertible {
    static let all = caches + locks + limits + revocations

    let description: String
    let run: @Sendable (Stage) async throws -> Void

    init(_ description: String, _ run: @escaping @Sendable (Stage) async throws -> Void) {
        (self.description, self.run) = (description, run)
    }
}
