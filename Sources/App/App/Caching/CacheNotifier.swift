import ApusChannels
import ApusPostgres
import ApusPrimitives
import ApusRedis
import ApusRuntime
import ServiceLifecycle

/// Notifies the other replicas that a component's log of invalidations has grown, through Redis or else PostgreSQL.
///
/// It only shortens the lag. A replica that misses a notification finds the invalidation at its next check of the log.
struct CacheNotifier: Service {
    private static let variable: String = "REDIS_URL"
    private static let postgresChannel: String = "apus_cache"
    /// The commits within this time after a notification share the next one.
    private static let minInterval: Duration = .milliseconds(50)
    private static let retryInterval: Duration = .seconds(5)

    private let follower: CacheFollower
    private let database: ComponentDatabase
    /// Identifies the component among those of all applications.
    private let namespace: String
    private let redis: RedisClient?
    private let logger: Logger

    private var redisChannel: String { "apus:invalidations:\(namespace)" }
    private var server: PostgresDatabase? { database.current?.database as? PostgresDatabase }

    /// Returns nil if there is no server that could carry notifications. It does not connect.
    init?(for follower: CacheFollower, in environment: ComponentEnvironment) throws(AppError) {
        guard Simulation.world == nil, let database = environment.database as? ComponentDatabase,
            let stored = database.current
        else { return nil }
        let url: String? = try environment.secrets.text(Self.variable)
        guard url != nil || stored.isOnServer else { return nil }
        do {
            redis = try url.map { try RedisClient(url: $0, logger: environment.logger) }
        } catch {
            throw .invalid("\(Self.variable): \((error as? RedisError)?.message ?? "it cannot be used")")
        }
        self.follower = follower
        self.database = database
        namespace = stored.namespace
        logger = environment.logger
    }

    func run() async throws {
        try await runUntilShutdown {
            try await withThrowingDiscardingTaskGroup { group in
                if let redis { group.addTask { try await redis.run() } }
                group.addTask {
                    await PeriodicTask("listening for cache invalidations", logger: logger) { _ in Self.retryInterval }
                        .run(listen)
                }
                await PeriodicTask("announcing cache invalidations", logger: logger) { _ in Self.minInterval }
                    .run(announceNextCommit)
            }
        }
    }

    private func listen() async throws {
        guard let redis else {
            try await server?.changes(on: Self.postgresChannel, pollingEvery: .seconds(60)) { payload in
                if payload == namespace { follower.expire() }
            }
            return
        }
        try await redis.subscribe(to: [redisChannel]) { event in
            if case .message = event { follower.expire() }
        }
    }

    /// Notifies after the commit, because a `NOTIFY` within transactions makes all of a server's commits wait for each other.
    private func announceNextCommit() async throws {
        _ = try await follower.commits.receive()
        if let redis {
            try await redis.publish(.empty, to: redisChannel)
        } else {
            _ = try await server?.query("SELECT pg_notify(\(Self.postgresChannel), \(namespace))")
        }
    }
}
