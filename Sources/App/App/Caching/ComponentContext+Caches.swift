import ApusCache

extension ComponentContext {
    /// Declares a cache in the memory of each replica, whose invalidations reach all replicas.
    ///
    ///     let members = app.cache("members") { (id: String) in
    ///         try await app.database.read { try $0.queryOne("SELECT * FROM members WHERE id = \(id)", as: Member.self) }
    ///     }
    ///
    /// The component needs `CacheTables.migrations`. A stateless one does not, and its entries can only expire. An argument
    /// outside its range fails the start.
    ///
    /// - Parameters:
    ///   - name: 1 to 100 letters, digits, dots, dashes and underscores, unique in the component.
    ///   - ttl: the longest time for which a value is served after its load began, from 1 ms to 30 days. The absence of a
    ///     key is kept for at most 10 s.
    ///   - maxEntries: the number of keys that each replica keeps, at least 1.
    ///   - maxLag: the longest time for which another replica may serve a value after the commit of its invalidation, from
    ///     zero to 5 s. With zero, every read waits for a query, which concurrent reads share.
    ///   - load: returns the value of a key, or nil if there is none. Concurrent reads share it, so it runs without a
    ///     `Caller`. It is cancelled after 10 s, and its errors are not cached.
    public func cache<Key, Value>(
        _ name: String, ttl: Duration = .seconds(60), maxEntries: Int = 10_000, maxLag: Duration = .seconds(1),
        load: @escaping @Sendable (Key) async throws -> Value?
    ) -> ComponentCache<Key, Value> {
        let subject: String = "the cache '\(name)'"
        let rules: [(holds: Bool, text: String)] = [
            (name.wholeMatch(of: /[A-Za-z0-9_.\-]{1,100}/) != nil, "its name is not 1 to 100 of A-Z, a-z, 0-9 and ._-"),
            ((Duration.milliseconds(1)...Duration.seconds(30 * 86_400)).contains(ttl), "`ttl` is not 1 ms to 30 days"),
            (maxEntries >= 1, "`maxEntries` is less than 1"),
            ((Duration.zero...Duration.seconds(5)).contains(maxLag), "`maxLag` is not zero to 5 s"),
        ]
        var settings = CacheSettings()
        if let broken = rules.first(where: { !$0.holds }) {
            reject(subject, because: AppError(broken.text))
        } else {
            settings = CacheSettings(ttl: ttl, maxWeight: maxEntries)
        }
        // A load in the background would lack the partition key of its reader, and would continue in an idle replica.
        settings.refreshAhead = 0
        let entries = Cache<Value>(
            "\(instance.component).\(name)", settings: settings, time: time, logger: logger
        ) { try await load(CacheKey.decode($0)) }
        let follower: CacheFollower? = hasDatabase ? parts.cacheFollower ?? makeCacheFollower() : nil
        declare(subject) { $0.services.append(entries) }
        follower?.add(name) { text in
            // Another version of the program may have another type of key.
            let key: String? = text.flatMap { try? CacheKey.encode(CacheKey.decode($0) as Key) }
            entries.handleChange(key.map(CacheChange.key) ?? .all)
        }
        return ComponentCache(name: name, entries: entries, follower: follower, database: database, maxLag: maxLag)
    }

    private func makeCacheFollower() -> CacheFollower {
        if component?.migrations.contains(where: { $0.label == CacheTables.migrations[0].label }) == false {
            let text: String = "\(instance.component) has a cache; add `CacheTables.migrations` to its `migrations`"
            declare { $0.error = $0.error ?? AppError(text) }
        }
        // The log belongs to no key, so its reads take no pass.
        let log = CacheLog(database: environment.database ?? database, clock: clock)
        let follower = CacheFollower(of: log, in: partition, time: time)
        declare { $0.cacheFollower = follower }
        // A partition has one owner, so there is no other replica to notify.
        guard partitionKey == nil, partition == nil else { return follower }
        do {
            if let notifier = try CacheNotifier(for: follower, in: environment) { run([notifier]) }
        } catch {
            declare { $0.error = $0.error ?? error }
        }
        return follower
    }
}
