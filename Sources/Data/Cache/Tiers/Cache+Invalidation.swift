import ApusChannels
import ApusPrimitives
import ApusResilience
import Synchronization

extension Cache {
    private static var batch: Int { 256 }

    /// Drops the key from every tier and instance. Call it after each change of the origin, including a creation.
    ///
    /// Even if it throws, later reads of this instance get no value that was loaded before the call.
    ///
    /// - Throws: `CacheError` if the store has not confirmed it; `run()` then repeats it until the store does.
    ///   `CancellationError`.
    public func invalidate(_ key: String) async throws {
        try await invalidate([key])
    }

    /// Invalidates several keys, like `invalidate(_:)`.
    public func invalidate(_ keys: [String]) async throws {
        let keys = keys.filter { $0.utf8.count <= settings.maxKeyBytes }
        let number = begin(invalidating: keys)
        for start in stride(from: 0, to: keys.count, by: Self.batch) {
            try await send(Array(keys[start...].prefix(Self.batch)), number: number)
        }
    }

    /// Invalidates all keys, like `invalidate(_:)`. On Redis, this scans the whole key space.
    public func invalidateAll() async throws {
        try await send(nil, number: begin(invalidating: nil))
    }

    func sendPending() async throws {
        while let (keys, number) = state.withLock({ $0.pending.next(limit: Self.batch) }) {
            try await send(keys, number: number)
        }
    }

    /// Applies a change to this process only.
    package func handleChange(_ change: CacheChange) {
        switch change {
        case .began:
            watchingSince.store(time.now().nanoseconds, ordering: .releasing)
            state.withLock { $0.filter.discard() }
        case .lost:
            watchingSince.store(.max, ordering: .releasing)
            state.withLock { state in
                state.filter.discard()
                state.pending.storeBecameUnavailable(at: time.now())
            }
        case .key(let key): drop([key])
        case .all: drop(nil)
        }
    }

    private func begin(invalidating keys: [String]?) -> Int {
        let number = store == nil ? 0 : state.withLock { $0.pending.add(keys) }
        drop(keys)
        return number
    }

    private func send(_ keys: [String]?, number: Int) async throws {
        guard let store else { return }
        do {
            if keys == nil {
                // This bypasses the guard, because invalidating all keys may take longer than its timeout.
                try await store.invalidate(nil, in: name)
            } else {
                try await guardian.call { try await store.invalidate(keys, in: name) }
            }
        } catch {
            state.withLock { $0.pending.failed(number) }
            if !Task.isCancelled { count(\.storeFailures) }
            throw error
        }
        state.withLock { $0.pending.confirm(keys, upTo: number, at: time.now()) }
    }

    /// Drops keys from the local tier only.
    private func drop(_ keys: [String]?) {
        let exact = keys?.map(ExactKey.init)
        state.withLock { state in
            for key in keys ?? [] { state.filter.insert(key) }
            if keys == nil { state.filter.discard() }
        }
        // Void fetches before the removal, so that none stores later, and again for any that read the entry meanwhile.
        voidFetches(of: exact)
        if let exact { exact.forEach(local.remove) } else { local.removeAll() }
        voidFetches(of: exact)
    }

    private func voidFetches(of keys: [ExactKey]?) {
        let affected = state.withLock { state in
            let affected = keys ?? Array(state.fetches.keys)
            for fetch in affected.flatMap({ state.fetches[$0] ?? [] }) {
                fetch.isVoid.store(true, ordering: .releasing)
            }
            return affected
        }
        for key in affected { flights.forget(key) }
    }
}
