import ApusApp
import ApusSecurity

/// A row of `users`, with the rules for changing it. A deleted account stays without personal data, because orders refer to it.
struct Account: Hashable, Sendable {
    struct Reset: Codable, Hashable, Sendable {
        let requestID: String
        /// The SHA-256 hash of the token.
        let digest: String
        let expiresAt: Int64
    }

    /// The changes since the sign-up. A version is the time of its change in milliseconds, and is above the version before.
    struct State: Codable, Hashable, Sendable {
        var passwordVersion: Int64 = 0
        /// The session that changed the password.
        var keptSessionID: String?
        var resets: [Reset] = []
        var roleVersion: Int64 = 0
        var isMerchant: Bool = false
        var isDeleted: Bool = false
    }

    /// The maximum number of valid links, which is also the limit of reset mails within their lifetime.
    static let maxResets: Int = 3
    static let resetMilliseconds: Int64 = 3_600_000

    let id: String
    var name: String
    /// Trimmed and lowercase; unique.
    var email: String
    var encodedHash: String
    /// Milliseconds since 1970.
    let createdAt: Int64
    var state = State()

    var passwordHash: PasswordHash? { PasswordHash(encoded: encodedHash) }

    var credentials: CredentialVersion {
        CredentialVersion(userID: id, number: state.passwordVersion, keptSessionID: state.keptSessionID)
    }

    mutating func setPassword(_ encodedHash: String, keeping sessionID: String?, now: Int64) {
        self.encodedHash = encodedHash
        state.passwordVersion = max(now, state.passwordVersion + 1)
        state.keptSessionID = sessionID
        state.resets = []
    }

    mutating func setMerchant(_ isMerchant: Bool, now: Int64) {
        state.isMerchant = isMerchant
        state.roleVersion = max(now, state.roleVersion + 1)
    }

    mutating func delete(now: Int64) {
        name = ""
        // The column is unique, and no address looks like this.
        email = "deleted:\(id)"
        setPassword("", keeping: nil, now: now)
        state.isMerchant = false
        state.isDeleted = true
    }

    /// Adds a link unless the account has too many. A retry of a request replaces its earlier link.
    mutating func addReset(token: String, requestID: String, now: Int64) {
        state.resets.removeAll { $0.expiresAt <= now || $0.requestID == requestID }
        guard state.resets.count < Self.maxResets else { return }
        state.resets.append(
            Reset(requestID: requestID, digest: Secrets.digest(token), expiresAt: now + Self.resetMilliseconds))
    }

    func acceptsReset(token: String, now: Int64) -> Bool {
        let digest: String = Secrets.digest(token)
        return state.resets.contains { $0.digest == digest && now < $0.expiresAt }
    }

    /// Merges the state of another replica. A deletion is final; otherwise the later password and the later role win.
    mutating func merge(_ other: Account) {
        guard !state.isDeleted else { return }
        guard !other.state.isDeleted else { return delete(now: other.state.passwordVersion) }
        if other.state.passwordVersion > state.passwordVersion {
            setPassword(other.encodedHash, keeping: other.state.keptSessionID, now: other.state.passwordVersion)
        }
        if other.state.passwordVersion == state.passwordVersion {
            // Concurrent changes can have the same version, and all replicas must pick the same winner.
            if state.passwordVersion > 0 { encodedHash = max(encodedHash, other.encodedHash) }
            let latest: [String: Reset] = Dictionary((state.resets + other.state.resets).map { ($0.requestID, $0) }) {
                $0.expiresAt < $1.expiresAt ? $1 : $0
            }
            let sorted: [Reset] = latest.values.sorted { ($0.expiresAt, $0.digest) < ($1.expiresAt, $1.digest) }
            state.resets = Array(sorted.suffix(Self.maxResets))
        }
        if other.state.roleVersion > state.roleVersion {
            setMerchant(other.state.isMerchant, now: other.state.roleVersion)
        } else if other.state.roleVersion == state.roleVersion, !other.state.isMerchant {
            state.isMerchant = false
        }
    }
}
