/// How long the tokens of one response live.
public struct TokenLifetimes: Hashable, Sendable {
    /// The expiry times of the tokens, in milliseconds since 1970.
    public struct Expiry: Hashable, Sendable {
        public let access: Int64
        public let refresh: Int64
    }

    /// The maximum lifetime of an access token, which is 90 days.
    public static let maxAccessSeconds: Int64 = 90 * 86_400
    /// The maximum lifetime of the access tokens of an `AuthorizationServer`, whose clients can always get new ones.
    public static let maxOAuthAccessSeconds: Int64 = 3600
    public static let maxRefreshSeconds: Int64 = 366 * 86_400

    public let accessSeconds: Int64
    public let refreshSeconds: Int64

    /// Clamps each value between 1 and its maximum.
    public init(accessSeconds: Int64 = 900, refreshSeconds: Int64 = 30 * 86_400) {
        self.accessSeconds = max(1, min(accessSeconds, Self.maxAccessSeconds))
        self.refreshSeconds = max(1, min(refreshSeconds, Self.maxRefreshSeconds))
    }

    /// The access token's end is rounded up to a second, so that it lives for all of `accessSeconds`.
    ///
    /// - Parameter now: milliseconds since 1970.
    public func expiry(from now: Int64) -> Expiry {
        Expiry(access: ((now + 999) / 1000 + accessSeconds) * 1000, refresh: now + refreshSeconds * 1000)
    }
}
