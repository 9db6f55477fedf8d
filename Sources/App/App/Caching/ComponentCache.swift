import ApusCache

/// A cache that a component has declared with `ComponentContext.cache`.
///
///     let member = try await members.value(for: id)
///     try await app.database.transaction { sql in
///         try sql.execute("DELETE FROM members WHERE id = \(id)")
///         try members.invalidate(id, in: sql)
///     }
///
/// Two keys are the same if they have the same JSON, so a key must not contain a `Set`. A key with more than 1,024 bytes of
/// JSON is loaded at each read.
public struct ComponentCache<Key: Codable & Sendable, Value: Codable & Sendable>: Sendable {
    let name: String
    let entries: Cache<Value>
    /// Nil in a stateless component.
    let follower: CacheFollower?
    let database: any SQLDatabase
    let maxLag: Duration

    /// Returns the value of a key from memory, or else loads it; nil if the loader has found none.
    ///
    /// - Throws: the error of the loader; `SQLError` if the invalidations cannot be read; `ResilienceError` if either takes
    ///   too long; `Problem` 503 if too many loads are waiting; `EncodingError` for the key.
    public func value(for key: Key) async throws -> Value? {
        let text: String = try CacheKey.encode(key)
        try await follower?.catchUp(within: maxLag)
        do {
            return try await entries.value(for: text)
        } catch let error as CacheError where error.code == .overloaded {
            throw Problem.unavailable("Too many values are being loaded.", policy: "cache", retryAfter: .seconds(1))
        }
    }

    /// Invalidates a key if a transaction of the component's database commits. Call it for every change, including a creation.
    ///
    /// This replica loads the key again as soon as the transaction has returned, and all others do within `maxLag`.
    ///
    /// - Throws: `SQLError`; `EncodingError` for the key.
    public func invalidate(_ key: Key, in sql: any SQLConnection) throws {
        let text: String = try CacheKey.encode(key)
        // No replica keeps a longer key.
        if text.utf8.count <= entries.settings.maxKeyBytes { try record(text, in: sql) }
    }

    /// Invalidates all keys if a transaction of the component's database commits, like `invalidate(_:in:)`.
    public func invalidateAll(in sql: any SQLConnection) throws { try record(nil, in: sql) }

    /// Invalidates a key in a transaction of its own, after a change outside the component's database.
    ///
    /// - Throws: `SQLError`; `EncodingError` for the key.
    public func invalidate(_ key: Key) async throws {
        try await database.transaction { try invalidate(key, in: $0) }
    }

    /// Invalidates all keys in a transaction of its own, or throws `SQLError`.
    public func invalidateAll() async throws {
        try await database.transaction { try invalidateAll(in: $0) }
    }

    private func record(_ key: String?, in sql: any SQLConnection) throws {
        guard let follower else {
            throw SQLError(.misuse, "a stateless component cannot invalidate the cache '\(name)'")
        }
        try follower.invalidate(CacheLog.Invalidation(cache: name, key: key), in: sql)
    }
}
