import ApusHTTP
import ApusPrimitives

/// A limit on the request rate. Routes whose limits have the same name share one counter.
public struct RateLimit: Hashable, Sendable {
    /// The request property that splits a limit into separate counters, one for each value.
    public enum Key: Hashable, Sendable {
        /// Counts each client address separately. All IPv6 addresses in one /64 network count together.
        case address
        /// Counts each token subject or API key name separately. Without `AccessPolicy.credentials`, it acts as
        /// `address`.
        case user
        /// Counts each value of this header separately. Requests without the header count together.
        case header(String)
    }

    package static let counts = 1...1_000_000_000
    private static let periods = Duration.milliseconds(1)...Duration.seconds(366 * 86_400)
    private static let maxSharedPeriod = Duration.seconds(8 * 3600)

    package var name: String
    let requests: Int
    let per: Duration
    let burst: Int
    let key: Key?
    package let isShared: Bool

    /// - Parameters:
    ///   - requests: the number of requests allowed per period, 1 to 1,000,000,000. `burst` has the same range.
    ///   - per: the period, 1 ms to 366 days; at most 8 hours for a shared limit.
    ///   - burst: how many requests may arrive together. If nil, it equals `requests`.
    ///   - key: the property by which requests are counted separately. If nil, all requests count together.
    ///   - isShared: whether the limit applies to the total of all gateways that share `GatewaySettings.quotaStore`.
    public init(
        _ name: String, requests: Int, per: Duration = .seconds(1), burst: Int? = nil, by key: Key? = nil,
        isShared: Bool = false
    ) throws(GatewayError) {
        (self.name, self.requests, self.per, self.burst) = (name, requests, per, burst ?? requests)
        (self.key, self.isShared) = (key, isShared)
        guard Self.counts.contains(requests), Self.counts.contains(self.burst) else {
            throw .invalid("the requests and the burst of a rate limit must be 1 to \(Self.counts.upperBound)")
        }
        guard Self.periods.contains(per), !isShared || per <= Self.maxSharedPeriod else {
            throw .invalid("the period of a rate limit must be 1 ms to 366 days, or to 8 hours if it is shared")
        }
        guard !isShared || Field.isValid((name, "")) else {
            throw .invalid("a shared rate limit needs a name without spaces or separators")
        }
        if case .header(let header) = key, !Field.isValid((header, "")) {
            throw .invalid("'\(header)' is not the name of a header")
        }
    }

    package var summary: String {
        let whose =
            switch key {
            case .address: " for each address"
            case .user: " for each user"
            case .header(let name): " for each \(name)"
            case nil: ""
            }
        return "\(requests) requests in \(DurationText.rounded(per))\(whose)"
            + (burst == requests ? "" : ", burst \(burst)")
            + (isShared ? ", across all gateways" : "")
    }
}
