import ApusText
import Foundation

/// An application that is registered with an authorization server. Its `Codable` form is stable, for storage.
public struct OAuthClient: Codable, Hashable, Sendable {
    /// The maximum number of redirect URIs, and of scopes.
    static let maxEntries = 20
    /// The maximum length of the name and of each scope, in bytes.
    static let maxNameLength = 100
    private static let idPrefix = "client-"
    private static let idBytes = 12

    /// Random, so that a new client never inherits the tokens of a removed one.
    public let id: String
    /// Shown to users on the login page.
    public let name: String
    /// Empty for a client that never acts for a user.
    public let redirectURIs: [String]
    /// The scopes that it may request.
    public let scopes: [String]
    /// Whether it may use the grant `client_credentials`.
    public let actsAsItself: Bool
    /// Whether it may introspect the access tokens of other clients.
    public let isResourceServer: Bool
    let secretDigest: String?

    /// Whether it has no secret, as an app in a browser or on a phone.
    public var isPublic: Bool { secretDigest == nil }

    /// Makes a client, and its secret unless it is public. The client keeps only a digest of the secret.
    ///
    /// - Parameter redirectURIs: `https`, `http` on the loopback, or a scheme such as `com.example.app`.
    public static func register(
        name: String, redirectURIs: [String] = [], scopes: [String], isPublic: Bool = false,
        actsAsItself: Bool = false, isResourceServer: Bool = false
    ) throws(SecurityError) -> (client: OAuthClient, secret: String?) {
        let secret = isPublic ? nil : Secrets.newToken()
        let client = OAuthClient(
            id: idPrefix + Base64URL.encode(Secrets.randomBytes(idBytes)), name: name, redirectURIs: redirectURIs,
            scopes: Set(scopes).sorted(), actsAsItself: actsAsItself, isResourceServer: isResourceServer,
            secretDigest: secret.map(Secrets.digest))
        try client.validate()
        return (client, secret)
    }

    package static func isID(_ text: String) -> Bool {
        text.hasPrefix(idPrefix) && Base64URL.decode(text.utf8.dropFirst(idPrefix.count))?.count == idBytes
    }

    /// RFC 6749, 3.3.
    package static func validate(scope: String) throws(SecurityError) {
        guard (1...maxNameLength).contains(scope.utf8.count),
            scope.utf8.allSatisfy({ (0x21...0x7E).contains($0) && !#""\"#.utf8.contains($0) })
        else {
            throw SecurityError(
                "'\(scope)' is not a scope; use 1 to \(maxNameLength) ASCII characters without spaces, quotes or backslashes"
            )
        }
    }

    private func validate() throws(SecurityError) {
        guard name.utf8.count <= Self.maxNameLength, !name.allSatisfy(\.isWhitespace),
            name.rangeOfCharacter(from: .controlCharacters) == nil
        else { throw SecurityError("the name of a client needs 1 to \(Self.maxNameLength) bytes of printable text") }
        guard max(redirectURIs.count, scopes.count) <= Self.maxEntries else {
            throw SecurityError("a client has at most \(Self.maxEntries) redirect URIs, and as many scopes")
        }
        for uri in redirectURIs { try RedirectURI.validate(uri) }
        for scope in scopes { try Self.validate(scope: scope) }
        guard !isPublic || !(actsAsItself || isResourceServer) else {
            throw SecurityError(
                "a public client has no secret, so it can neither use client credentials nor introspect")
        }
        let getsTokens = actsAsItself || !redirectURIs.isEmpty
        guard getsTokens || isResourceServer else {
            throw SecurityError(
                "a client needs a redirect URI, unless it uses client credentials or is a resource server")
        }
        guard !getsTokens || !scopes.isEmpty else { throw SecurityError("a client needs at least one scope") }
    }
}
