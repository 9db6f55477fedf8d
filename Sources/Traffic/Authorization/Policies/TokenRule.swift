/// One of the `jwtRules` of a `RequestAuthentication`.
package struct TokenRule: Hashable, Sendable {
    package enum Keys: Hashable, Sendable {
        /// The JSON of the key set.
        case inline(String)
        case url(String)
        /// From the metadata of this issuer.
        case discovered(String)
    }

    package enum Location: Hashable, Sendable {
        /// `Authorization: Bearer`. Other schemes are not tokens.
        case bearer
        /// The name is in lower case.
        case header(String, prefix: String)
        case parameter(String)
        case cookie(String)
    }

    /// Nil takes any issuer that has the keys.
    package var issuer: String?
    package var keys: Keys
    /// Empty takes any audience.
    package var audiences: [String] = []
    package var locations: [Location] = [.bearer, .parameter("access_token")]
    package var forwardsToken = false
    /// In lower case, as the following.
    package var payloadHeader: String?
    /// For each header the name of a claim, with dots if it is nested.
    package var claimHeaders: [String: String] = [:]
    package var spaceDelimitedClaims = ["scope", "permission"]
    /// For fetching the keys.
    package var timeout = Duration.seconds(5)

    package init(issuer: String?, keys: Keys) { (self.issuer, self.keys) = (issuer, keys) }
}
