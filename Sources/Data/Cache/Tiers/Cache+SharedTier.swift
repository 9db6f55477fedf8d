import ApusPrimitives
import ApusResilience
import Foundation
import Logging
import Synchronization

extension Cache {
    /// How long other instances wait for one that died during a load. A live one renews its claim.
    static var claimTTL: Duration { .seconds(3) }

    private static var polling: RetryPolicy {
        RetryPolicy(maxAttempts: .max, baseDelay: .milliseconds(5), maxDelay: .milliseconds(100), jitter: .full)
    }

    /// Reads the store, and loads the key if it is missing there and no other instance does.
    ///
    /// - Parameter seen: the entry that was not fresh enough.
    func fetchShared(
        _ key: ExactKey, from store: any CacheStore, freshness: Duration, for fetch: CacheFetch,
        seen: inout CacheEntry<Value>?
    ) async throws -> (CacheEntry<Value>, CacheReading<Value>.Source) {
        let token = state.withLock {
            "\(String($0.random.next(), radix: 36))-\(String(fetch.began.nanoseconds, radix: 36))"
        }
        let claim = CacheClaim(cache: name, key: key.text, token: token, ttl: Self.claimTTL)
        var (needed, attempts, random) = (Optional(freshness), 0, SystemRandomNumberGenerator())
        while time.now() < fetch.began + settings.loadTimeout {
            let asked = time.now()
            guard let found = await ask({ [needed] in try await store.lookUp(claim, unlessFreshFor: needed) }) else {
                // The claim may still be granted late, so release it in the background, within the guard's timeout.
                Task { try await guardian.call { try await store.update(claim, .release) } }
                break
            }
            seen = found.entry.flatMap { decode($0, asked: asked, for: fetch) }
            if found.claim == .granted { return (try await load(key, under: claim, in: store, for: fetch), .origin) }
            if found.claim == .impossible { break }
            if let seen, found.claim == .needless || asked < seen.freshUntil + settings.staleWhileRevalidate {
                count(\.storeHits)
                return (seen, .store)
            }
            guard found.claim == .taken else {
                // The entry is fresh but unusable, as when another version of the program wrote it.
                needed = nil
                continue
            }
            needed = freshness
            attempts += 1
            try await time.sleep(for: Self.polling.delay(afterAttempt: attempts, using: &random))
        }
        try Task.checkCancellation()
        return (try await loadEntry(key, for: fetch), .origin)
    }

    private func load(_ key: ExactKey, under claim: CacheClaim, in store: any CacheStore, for fetch: CacheFetch)
        async throws -> CacheEntry<Value>
    {
        let entry: CacheEntry<Value>
        do {
            entry = try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try? await self.renew(claim, in: store) }
                defer { group.cancelAll() }
                return try await loadEntry(key, for: fetch)
            }
        } catch {
            await release(claim, in: store)
            throw error
        }
        let action = encode(entry).map(CacheClaim.Action.fill) ?? .release
        switch await ask({ try await store.update(claim, action) }) {
        case true?: break
        case false?: fetch.isVoid.store(true, ordering: .releasing)
        case nil: await release(claim, in: store)
        }
        return entry
    }

    private func renew(_ claim: CacheClaim, in store: any CacheStore) async throws {
        repeat {
            try await time.sleep(for: claim.ttl / 3)
        } while await ask({ try await store.update(claim, .extend) }) != false
    }

    /// Uses a separate task, because this one may be cancelled.
    private func release(_ claim: CacheClaim, in store: any CacheStore) async {
        _ = await Task { await ask { try await store.update(claim, .release) } }.value
    }

    /// Calls the store, and returns nil if that fails.
    private func ask<Response: Sendable>(_ call: @Sendable () async throws -> Response) async -> Response? {
        let response = try? await guardian.call(call)
        if response == nil, !Task.isCancelled { count(\.storeFailures) }
        return response
    }

    /// Encodes an entry for the store, or returns nil if it must not be shared.
    private func encode(_ entry: CacheEntry<Value>) -> SharedEntry? {
        let (freshFor, staleFor) = (entry.freshUntil - time.now(), entry.value == nil ? .zero : settings.staleFor)
        guard freshFor + staleFor > .zero else { return nil }
        do {
            let json = try JSONEncoder().encode(entry.value)
            guard json.count <= settings.maxSharedBytes else { return nil }
            return SharedEntry(json: Bytes(json), version: entry.version, freshFor: freshFor, staleFor: staleFor)
        } catch {
            logger.warning("a value cannot be shared", metadata: ["error": "\(error)"])
            return nil
        }
    }

    private func decode(_ shared: SharedEntry, asked: MonotonicTime, for fetch: CacheFetch) -> CacheEntry<Value>? {
        do {
            let value = try JSONDecoder().decode(Value?.self, from: Data(shared.json.array))
            // Another program, or a clock that has jumped back, may have given it a longer lifetime.
            let freshUntil = asked + min(shared.freshFor, settings.ttl)
            return CacheEntry(value, version: shared.version, freshUntil: freshUntil, fetch: fetch)
        } catch {
            logger.debug("a shared value cannot be read, and is replaced", metadata: ["error": "\(error)"])
            return nil
        }
    }
}
