import ApusPrimitives
import Crypto

/// The keys that sign access tokens, shared by all instances through a store.
///
/// A new key is published for longer than the set may be cached before it signs, so every verifier knows it by then. An
/// old key stays published until all of its tokens have expired.
///
/// The lifetime of tokens may change between deploys, so the ID of a key records the longest one that it was made for. A
/// longer token causes a new key.
public struct SigningKeys: Sendable {
    /// How long a key is published before it signs. The first key signs immediately, because no set was published
    /// without it. The second half allows for transit time, the instances' caches and clock skew.
    static let activationSeconds = 2 * JSONWebKeySet.maxAgeSeconds
    /// How long the keys are used from memory before they are read again.
    static let cacheMilliseconds: Int64 = 1000
    /// The shortest time between two keys; it keeps the published set far below `JSONWebKeySet.maxKeys`.
    static let minRotationSeconds: Int64 = 600

    /// The lifetime of tokens that every key allows, and that its ID therefore does not record.
    static let standardTokenSeconds: Int64 = 3600

    /// A key that may sign or has signed.
    struct Key: Sendable {
        let id: String
        let privateKey: P256.Signing.PrivateKey
    }

    private struct Cache {
        var keys: [StoredSigningKey] = []
        var readAt: Int64 = .min
    }

    private let store: any SigningKeyStore
    private let clock: WallClock
    private let rotationSeconds: @Sendable () -> Int64
    private let cache = Locked(Cache())
    /// The longest lifetime of the tokens that this instance has signed since it last created a key.
    private let signedSeconds: Locked<Int64?> = Locked(nil)

    /// - Parameter rotationSeconds: the age at which a key is replaced, read each time. It is at least 600, and at least
    ///   a 32nd of the lifetime of the tokens.
    public init(
        store: any SigningKeyStore, clock: WallClock = .system, rotationSeconds: @escaping @Sendable () -> Int64
    ) {
        self.store = store
        self.clock = clock
        self.rotationSeconds = rotationSeconds
    }

    /// Signs `token` with the current key. The token must not outlive `TokenLifetimes.maxAccessSeconds`.
    public func sign(_ token: AccessToken) async throws -> String {
        let seconds: Int64 = min(token.lifetimeSeconds, TokenLifetimes.maxAccessSeconds)
        signedSeconds.withLock { $0 = max($0 ?? 0, seconds) }
        if seconds > Self.standardTokenSeconds { try await allowTokens(of: seconds) }
        let key = try await current()
        return try token.signed(with: key.privateKey, keyID: key.id)
    }

    /// Makes sure that the newest key allows tokens of this lifetime, so that it and all older keys outlast them.
    private func allowTokens(of seconds: Int64) async throws {
        let now: Int64 = clock.milliseconds
        var newest: StoredSigningKey = try await keys(at: now)[0]
        // Another iteration is needed only if another instance has just added a key for shorter tokens.
        while newest.tokenSeconds < seconds {
            try Task.checkCancellation()
            let key: StoredSigningKey = Self.newKey(at: max(now, newest.createdAt + 1), tokenSeconds: seconds)
            let keys: [StoredSigningKey] = try await store.rotate(to: key, unlessYoungerThan: newest.createdAt) {
                Self.retired($0, now: now)
            }
            cache.withLock { $0 = Cache(keys: keys, readAt: now) }
            newest = keys[0]
        }
    }

    /// Returns the key to sign with now, and creates the first key if the store is empty.
    func current() async throws -> Key {
        let now = clock.milliseconds
        let keys = try await keys(at: now)
        let active = keys.first { $0.createdAt <= now - Self.activationSeconds * 1000 } ?? keys[keys.count - 1]
        return Key(id: active.id, privateKey: try P256.Signing.PrivateKey(rawRepresentation: active.privateKey))
    }

    /// Returns the key set to serve at `/.well-known/jwks.json`.
    public func published() async throws -> JSONWebKeySet {
        let keys = try await keys(at: clock.milliseconds)
        return JSONWebKeySet(
            keys: try keys.prefix(JSONWebKeySet.maxKeys).map { key in
                let privateKey = try P256.Signing.PrivateKey(rawRepresentation: key.privateKey)
                return JSONWebKeySet.Key(privateKey.publicKey, keyID: key.id)
            })
    }

    /// Rotates the key when it is old enough, and deletes retired keys. Call it about once a minute.
    public func maintain() async throws {
        let now = clock.milliseconds
        let keys = try await store.signingKeys()
        if keys.isEmpty || keys[0].createdAt <= oldestNewest(at: now, after: keys.first) {
            _ = try await rotate(at: now, after: keys.first)
        } else {
            let retired = Self.retired(keys, now: now)
            if !retired.isEmpty { try await store.deleteSigningKeys(retired) }
        }
        cache.withLock { $0.readAt = .min }
    }

    /// Returns at least one key, newest first.
    private func keys(at now: Int64) async throws -> [StoredSigningKey] {
        let cached = cache.withLock { cache in
            // A clock that was set back also invalidates the cache.
            (0..<Self.cacheMilliseconds).contains(now &- cache.readAt) ? cache.keys : []
        }
        if !cached.isEmpty { return cached }
        var keys = try await store.signingKeys()
        if keys.isEmpty { keys = try await rotate(at: now, after: nil) }
        cache.withLock { $0 = Cache(keys: keys, readAt: now) }
        return keys
    }

    private func rotate(at now: Int64, after newest: StoredSigningKey?) async throws -> [StoredSigningKey] {
        let seconds: Int64 = signedSeconds.withLock { $0.take() } ?? newest?.tokenSeconds ?? Self.standardTokenSeconds
        let key: StoredSigningKey = Self.newKey(at: now, tokenSeconds: seconds)
        return try await store.rotate(to: key, unlessYoungerThan: oldestNewest(at: now, after: newest)) {
            Self.retired($0, now: now)
        }
    }

    private static func newKey(at now: Int64, tokenSeconds: Int64) -> StoredSigningKey {
        var random = SystemRandomNumberGenerator()
        let id: String = ULID(unixMilliseconds: UInt64(max(0, now)), using: &random).description
        return StoredSigningKey(
            id: tokenSeconds > standardTokenSeconds ? "\(id)-\(tokenSeconds)" : id,
            privateKey: Array(P256.Signing.PrivateKey().rawRepresentation), createdAt: now)
    }

    /// Returns the cutoff for rotation, which is due unless the newest key was created after it.
    private func oldestNewest(at now: Int64, after newest: StoredSigningKey?) -> Int64 {
        // All keys with valid tokens must fit into the published set.
        let seconds: Int64 = (newest?.tokenSeconds ?? 0) / Int64(JSONWebKeySet.maxKeys / 2)
        return now - max(Self.minRotationSeconds, rotationSeconds(), seconds) * 1000
    }

    /// Returns the IDs of the keys that were replaced so long ago that all of their tokens have expired.
    static func retired(_ keys: [StoredSigningKey], now: Int64) -> [String] {
        let expired: [Int] = keys.indices.dropFirst().filter { index in
            let replacedAt: Int64 = keys[index - 1].createdAt + activationSeconds * 1000
            // Until it is replaced, a key also signs the longer tokens for which newer keys have been made.
            let seconds: Int64 = keys[...index].filter { $0.createdAt <= replacedAt }.map(\.tokenSeconds).max() ?? 0
            return replacedAt + (seconds + JSONWebKeySet.maxAgeSeconds) * 1000 <= now
        }
        // A key records when its predecessor was replaced. Without it, one with longer tokens would never retire.
        return expired.filter { $0 == keys.count - 1 || expired.contains($0 + 1) }.map { keys[$0].id }
    }
}

extension StoredSigningKey {
    /// The longest lifetime of the tokens for which the key was made.
    fileprivate var tokenSeconds: Int64 {
        let recorded: Int64 = Int64(id.drop { $0 != "-" }.dropFirst()) ?? 0
        return min(max(recorded, SigningKeys.standardTokenSeconds), TokenLifetimes.maxAccessSeconds)
    }
}
