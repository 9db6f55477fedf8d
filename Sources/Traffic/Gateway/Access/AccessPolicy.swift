/// The rules for who may use a route, and how often. The default allows every request.
public struct AccessPolicy: Hashable, Sendable {
    public var addresses = AddressRules()
    /// The required credentials; nil requires none.
    public var credentials: CredentialRules?
    /// The rate limits, all of which a request must pass.
    public var rateLimits: [RateLimit] = []
    /// The external authorization services, which must all allow a request. They are called after the other rules have
    /// passed, and before the response cache is consulted.
    public var external: [ExternalAuthorization] = []

    public init() {}

    var summary: String {
        var parts = [credentials?.summary ?? "no credentials"]
        if let allow = addresses.allow { parts.append("only from \(allow)") }
        if !addresses.deny.isEmpty { parts.append("not from \(addresses.deny)") }
        return (parts + rateLimits.map(\.summary) + external.map(\.summary)).joined(separator: "; ")
    }
}
