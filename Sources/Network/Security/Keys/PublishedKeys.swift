import ApusPrimitives
public import ApusResilience

/// The keys that an issuer publishes, kept as long as they are fresh and asked for again when one is missing.
public final class PublishedKeys: Sendable {
    private struct Limits: Sendable {
        /// The age at which callers wait for new keys.
        var maxAge = Duration.seconds(JSONWebKeySet.maxAgeSeconds)
        /// The age at which new keys are fetched, while the old ones are still used.
        var refreshAge = Duration.seconds(JSONWebKeySet.maxAgeSeconds) / 2
        /// The least time between two questions: tokens with made-up key identifiers cost no more than this.
        var minInterval = Duration.seconds(5)
        /// Between two questions as long as none was ever answered.
        var minIntervalBeforeFirst = Duration.milliseconds(200)
        /// How long a question may take.
        var timeout = Duration.seconds(3)
    }

    /// The issuer has never answered yet, or not for so long that a new key may be missing here.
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

    /// - Parameter ask: gets the set from the issuer, as `KeySetLocation.load` does.
    public init(
        time: TimeSource = .continuous,
        ask: @escaping @Sendable () async throws -> JSONWebKeySet
    ) {
        (limits, self.time, self.ask) = (Limits(), time, ask)
    }

    /// - Parameter timeout: how long a question may take.
    package init(timeout: Duration, time: TimeSource, ask: @escaping @Sendable () async throws -> JSONWebKeySet) {
        (limits, self.time, self.ask) = (Limits(timeout: timeout), time, ask)
    }

    /// The published key that signed the token. Its claims are not looked at.
    ///
    /// - Throws: `TokenRefusal`, `Unavailable`.
    package func signer(of token: JSONWebToken) async throws -> JSONWebKeySet.Key {
        guard let algorithm = SignatureAlgorithm(rawValue: token.header.algorithm) else {
            throw TokenRefusal.algorithm(notAmong: SignatureAlgorithm.allCases)
        }
        guard token.header.critical == nil else { throw TokenRefusal.type }
        let candidates = try await keys(token.header.keyID).prefix(JWTVerifier.maxCandidates)
        guard let key = candidates.first(where: { $0.verifies(token, by: algorithm) }) else {
            throw candidates.isEmpty ? TokenRefusal.unknownKey : .signature
        }
        return key.published
    }

    /// Whether the key is among those that may be used without waiting.
    package func holds(_ key: JSONWebKeySet.Key) -> Bool { atHand(nil).contains { $0.published == key } }

    /// The keys called `keyID`, or all for nil; empty when the issuer publishes none.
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

    /// As `keys`, as far as they may be used without waiting.
    func atHand(_ keyID: String?) -> [VerificationKey] {
        let (keys, age, error) = lookUp(keyID)
        if age >= limits.refreshAge { _ = refresh() }
        // While the issuer is away the old keys are all there are: they serve, and nobody waits for more.
        return age < limits.maxAge || error != nil ? keys : []
    }

    private func lookUp(_ keyID: String?) -> (keys: [VerificationKey], age: Duration, error: (any Error)?) {
        let (now, state) = (time.now(), state.withLock { $0 })
        guard let keys = state.keys else { return ([], limits.maxAge, state.lastError) }
        return (
            keyID == nil ? keys : keys.filter { $0.published.keyID == keyID }, now - state.fetchedAt, state.lastError
        )
    }

    /// Asks once for everybody who needs an answer at the moment; nil when somebody asked only a moment ago. Whatever
    /// happens, the last good set stays until there is a new one.
    private func refresh() -> Fetch? {
        let now = time.now()
        return state.withLock { state in
            if let running = state.running { return running }
            let interval = state.keys == nil ? limits.minIntervalBeforeFirst : limits.minInterval
            if let askedAt = state.askedAt, now - askedAt < interval { return nil }
            state.askedAt = now
            // Unstructured on purpose: the answer is for all who wait, so the first one's cancellation must not end it.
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
