import ApusPrimitives
public import ApusResilience

/// A cache of an issuer's published keys, which is refreshed when it gets old or lacks a requested key.
public final class PublishedKeys: Sendable {
    private struct Limits: Sendable {
        /// The age at which callers wait for new keys.
        var maxAge = Duration.seconds(JSONWebKeySet.maxAgeSeconds)
        /// The age at which new keys are fetched, while the old ones are still used.
        var refreshAge = Duration.seconds(JSONWebKeySet.maxAgeSeconds) / 2
        /// The minimum time between fetches, so that tokens with made-up key IDs cannot flood the issuer.
        var minInterval = Duration.seconds(5)
        /// The minimum time between fetches until the first one succeeds.
        var minIntervalBeforeFirst = Duration.milliseconds(200)
        var timeout = Duration.seconds(3)
    }

    /// The keys have never been fetched, or so long ago that a new key may be missing.
    public struct Unavailable: Error {
        public let cause: (any Error)?
    }

    private typealias Fetch = Task<Void, Never>

    private struct State {
        var keys: [VerificationKey]?
        var fetchedAt = MonotonicTime.zero
        var askedAt: MonotonicTime?
        var running: Fetch?
        var lastError: (any Error)?
    }

    private let state = Locked(State())
    private let limits: Limits
    private let time: TimeSource
    private let ask: @Sendable () async throws -> JSONWebKeySet

    /// - Parameter ask: fetches the set from the issuer, as `KeySetLocation.load` does.
    public init(
        time: TimeSource = .continuous,
        ask: @escaping @Sendable () async throws -> JSONWebKeySet
    ) {
        (limits, self.time, self.ask) = (Limits(), time, ask)
    }

    package init(timeout: Duration, time: TimeSource, ask: @escaping @Sendable () async throws -> JSONWebKeySet) {
        (limits, self.time, self.ask) = (Limits(timeout: timeout), time, ask)
    }

    /// Returns the published key that signed the token, without checking its header or claims.
    ///
    /// - Throws: `TokenError`, `Unavailable`.
    func signer(of token: JSONWebToken) async throws -> JSONWebKeySet.Key {
        let candidates = try await keys(token.header.keyID).prefix(JWTVerifier.maxCandidates)
        guard let key = candidates.first(where: { $0.hasSigned(token) }) else {
            throw candidates.isEmpty ? TokenError.unknownKey : .signature
        }
        return key.published
    }

    /// Returns whether the key is cached and can be used without waiting for a fetch.
    func holds(_ key: JSONWebKeySet.Key) -> Bool { atHand(nil).contains { $0.published == key } }

    /// Returns the keys with this ID, or all keys for nil. The result is empty if the issuer publishes none.
    ///
    /// - Throws: `Unavailable`.
    func keys(_ keyID: String?) async throws -> [VerificationKey] {
        let known = atHand(keyID)
        guard known.isEmpty else { return known }
        await refresh()?.value
        let after = lookUp(keyID)
        if after.keys.isEmpty, after.age >= limits.maxAge { throw Unavailable(cause: after.error) }
        return after.keys
    }

    /// Like `keys`, but returns only the keys that can be used without waiting for a fetch.
    func atHand(_ keyID: String?) -> [VerificationKey] {
        let (keys, age, error) = lookUp(keyID)
        if age >= limits.refreshAge { _ = refresh() }
        // While the issuer is unavailable, the old keys stay in use and callers do not wait.
        return age < limits.maxAge || error != nil ? keys : []
    }

    private func lookUp(_ keyID: String?) -> (keys: [VerificationKey], age: Duration, error: (any Error)?) {
        let (now, state) = (time.now(), state.withLock { $0 })
        guard let keys = state.keys else { return ([], limits.maxAge, state.lastError) }
        return (
            keyID == nil ? keys : keys.filter { $0.published.keyID == keyID }, now - state.fetchedAt, state.lastError
        )
    }

    /// Returns the running fetch or starts one, unless the last was too recent. A failed fetch keeps the last good set.
    private func refresh() -> Fetch? {
        let now = time.now()
        return state.withLock { state in
            if let running = state.running { return running }
            let interval = state.keys == nil ? limits.minIntervalBeforeFirst : limits.minInterval
            if let askedAt = state.askedAt, now - askedAt < interval { return nil }
            state.askedAt = now
            // Unstructured, because all waiters share the fetch, and one caller's cancellation must not end it.
            let task = Fetch.detached { await self.fetch() }
            state.running = task
            return task
        }
    }

    private func fetch() async {
        let result: Result<[VerificationKey], any Error>
        do {
            let ask = self.ask
            let set = try await Deadline.within(limits.timeout, on: time) { try await ask() }
            result = .success(Array(set.keys.compactMap(VerificationKey.init).prefix(JSONWebKeySet.maxKeys)))
        } catch {
            result = .failure(error)
        }
        let now = time.now()
        state.withLock { state in
            state.running = nil
            switch result {
            case .success(let keys):
                state.keys = keys
                state.fetchedAt = now
                state.lastError = nil
            case .failure(let error):
                state.lastError = error
            }
        }
    }
}
