import ApusEtcdAPI
import ApusPrimitives
import Crypto
import Foundation

/// One member's table of login tokens. Every request reads it, from any thread.
///
/// As with etcd's "simple" tokens, logins go through the Raft log, so a token works on every member. Each member
/// expires unused tokens on its own, and drops all tokens on restart. A token has the form "secret.number", and only
/// the secret's digest is stored. With a `signer`, tokens are self-contained JWTs and nothing is stored.
final class AuthTokens: Sendable {
    /// A token expires on a member after it has been unused there for this long.
    static let defaultTTL = Duration.seconds(300)
    /// The maximum number of stored tokens. Beyond it, the tokens closest to expiry are evicted.
    static let maximumCount = 100_000
    private static let secretLength = 16

    fileprivate struct Token {
        let user: String
        let digest: Bytes
        var end: MonotonicTime
    }

    fileprivate struct State {
        var isEnabled = false
        var revision: UInt64 = 1
        var logins: UInt64 = 0
        var tokens: [UInt64: Token] = [:]
        var lastSweep = MonotonicTime.zero
    }

    let signer: TokenSigner?
    private let ttl: Duration
    private let maximum: Int
    private let now: @Sendable () -> MonotonicTime
    private let state = Locked(State())

    init(
        ttl: Duration = AuthTokens.defaultTTL, maximumCount: Int = AuthTokens.maximumCount,
        signer: TokenSigner? = nil, now: @escaping @Sendable () -> MonotonicTime = AuthTokens.systemTime
    ) {
        self.signer = signer
        self.ttl = ttl
        self.maximum = max(1, maximumCount)
        self.now = now
    }

    var isEnabled: Bool { state.withLock { $0.isEnabled } }
    var revision: UInt64 { state.withLock { $0.revision } }

    /// Returns the user that a token belongs to. Using a stored token restarts its TTL.
    /// - Throws: `.invalidAuthToken`.
    func caller(of token: String) throws(EtcdError) -> Caller {
        if let signer { return try signer.caller(of: token) }
        guard let (secret, number) = Self.split(token) else { throw .invalidAuthToken }
        let digest = Self.digest(secret)
        let now = now()
        let caller: Caller? = state.withLock { state in
            guard let found = state.tokens[number], found.digest == digest else { return nil }
            guard now < found.end else {
                state.tokens[number] = nil
                return nil
            }
            state.tokens[number]?.end = now + ttl
            return Caller(user: found.user, authRevision: state.revision)
        }
        guard let caller else { throw .invalidAuthToken }
        return caller
    }

    func caller(named user: String) -> Caller {
        Caller(user: user, authRevision: revision)
    }

    /// Returns whether the token seems to come from a login that this member has not applied from the Raft log yet. If
    /// so, the caller should catch up with a linearizable read before checking the token.
    func isAhead(_ token: String) -> Bool {
        if let signer {
            // A signed token is ahead only if the cluster has enabled auth and this member has not applied that change
            // yet. The token then carries a higher `revision` (the counter of auth changes) than this member has.
            guard !isEnabled, let caller = try? signer.caller(of: token) else { return false }
            return caller.authRevision > revision
        }
        guard let (_, number) = Self.split(token) else { return false }
        return state.withLock { number > $0.logins }
    }

    func publish(isEnabled: Bool, revision: UInt64, logins: UInt64) {
        state.withLock { state in
            state.isEnabled = isEnabled
            state.revision = revision
            state.logins = logins
        }
    }

    func assign(_ digest: Bytes, number: UInt64, to user: String) {
        let now = now()
        state.withLock { state in
            state.tokens[number] = Token(user: user, digest: digest, end: now + ttl)
            state.logins = max(state.logins, number)
            if state.tokens.count > maximum || now > state.lastSweep + ttl / 4 { state.sweep(now, keeping: maximum) }
        }
    }

    func invalidate(user: String) {
        state.withLock { $0.tokens = $0.tokens.filter { $0.value.user != user } }
    }

    func removeAll() {
        state.withLock { $0.tokens = [:] }
    }

    var count: Int { state.withLock { $0.tokens.count } }

    /// Returns sixteen cryptographically random letters.
    static func makeSecret() -> String {
        let letters = Array("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ".utf8)
        var random = SystemRandomNumberGenerator()
        let secret = (0..<secretLength).map { _ in letters[Int.random(in: 0..<letters.count, using: &random)] }
        return String(decoding: secret, as: UTF8.self)
    }

    static func digest(_ secret: some StringProtocol) -> Bytes {
        Bytes(SHA256.hash(data: Data(secret.utf8)))
    }

    private static func split(_ token: String) -> (secret: Substring, number: UInt64)? {
        guard token.utf8.count <= 256 else { return nil }
        let parts = token.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 2, let number = UInt64(parts[1]) else { return nil }
        return (parts[0], number)
    }

    static let systemTime: @Sendable () -> MonotonicTime = {
        MonotonicTime(nanoseconds: Int64(clamping: DispatchTime.now().uptimeNanoseconds))
    }
}

extension AuthTokens.State {
    /// Drops expired tokens. If more than `maximum` remain, drops those closest to expiry, down to 7/8 of `maximum`.
    fileprivate mutating func sweep(_ now: MonotonicTime, keeping maximum: Int) {
        lastSweep = now
        tokens = tokens.filter { now < $0.value.end }
        guard tokens.count > maximum else { return }
        let order = tokens.sorted { ($0.value.end, $0.key) < ($1.value.end, $1.key) }
        for (number, _) in order.prefix(tokens.count - maximum + maximum / 8) { tokens[number] = nil }
    }
}
