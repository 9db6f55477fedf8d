import ApusConfig
import ApusHosting
import ApusJSON
import ApusText
import Crypto
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

struct Principal: Sendable {
    /// Nil without a valid token.
    var holder: String?
    var author: String
    /// Nil in a console without a config center.
    var access: ConfigAccess?
    var isAdmitted: Bool
    var mayChange: Bool
    /// Set while the address is locked out after wrong tokens.
    var retryAfter: Duration?

    /// - Throws: `Problem` 429.
    func checkLockout() throws {
        if let retryAfter { throw Problem.tooManyRequests("Too many invalid tokens.", retryAfter: retryAfter) }
    }
}

/// Authenticates and authorizes requests; docs/guides/operations/console.md has the rules as a table.
struct Gate: Sendable {
    /// The config center namespace whose grants give access to the console.
    static let namespace = "console"
    static let maximumNameLength = 64

    let config: ConfigManager?
    let tokens: ConsoleTokens

    init(settings: ConsoleSettings, config: ConfigManager?) {
        self.config = config
        tokens = ConsoleTokens(settings)
    }

    private var tokenDigest: SHA256.Digest? { tokens.current.digest }

    var hasOwnToken: Bool { tokenDigest != nil }

    func principal(_ request: Request, _ context: ServiceContext) -> Principal {
        let address = context.remoteAddress?.ipAddress
        let session: String = CookieHeader.values(of: SignIn.cookieName, in: request.headers).first ?? ""
        let parts = session.split(separator: ":").map { $0.removingPercentEncoding ?? "" }
        let cookie = principal(token: parts.first, name: parts.dropFirst().first ?? "", at: address)
        // Prefer a valid cookie, or a proxy's own bearer token would count as a wrong guess.
        if cookie.holder != nil, parts.first.map(Self.digest) == tokenDigest { return cookie }
        if let token = request.headers[.authorization].flatMap(AuthorizationHeader.bearerToken) {
            // A proxy in front may have a bearer token of its own.
            let bearer = principal(token: token, at: address)
            if bearer.holder != nil || bearer.retryAfter != nil { return bearer }
        }
        return cookie
    }

    /// - Parameter name: a self-chosen name, used only with the console's own token, which identifies nobody.
    func principal(token: String?, name: String = "", at address: String?) -> Principal {
        let origin = "console at \(address ?? "an unknown address")"
        if let throttle = tokens.current.throttle, let token, !token.isEmpty,
            config?.access(token: token).holder == nil,
            let backoff = throttle.backoff(after: token, from: address ?? "")
        {
            return Principal(author: origin, isAdmitted: false, mayChange: false, retryAfter: backoff)
        }
        // Comparing digests keeps the timing independent of the token.
        if let token, Self.digest(token) == tokenDigest {
            let name = Self.plain(name)
            let author = "\(name.isEmpty ? "somebody" : name) (\(origin))"
            return Principal(
                holder: name.isEmpty ? "operator" : name, author: author,
                access: config?.access(token: nil, name: author),
                isAdmitted: true, mayChange: true)
        }
        let access: ConfigAccess? = config?.access(token: token, name: origin)
        let granted: Set<ConfigPermission> = (access?.holder).map(permissions) ?? []
        return Principal(
            holder: access?.holder, author: access?.holder ?? origin, access: access, isAdmitted: !granted.isEmpty,
            mayChange: !granted.subtracting([.read]).isEmpty)
    }

    /// Returns the value of the session cookie, which `principal` reads.
    static func session(token: String, name: String) -> String {
        [token, plain(name)].filter { !$0.isEmpty }.map(\.percentEncoded).joined(separator: ":")
    }

    /// Services also hold tokens, for their settings. Those must not give access to all traces and logs.
    private func permissions(of holder: String) -> Set<ConfigPermission> {
        let all = (try? config?.administrator(holder).grants().first { $0.holder == holder }?.permissions) ?? [:]
        return all[Self.namespace, default: []].union(all["*"] ?? [])
    }

    private static func plain(_ name: String) -> String {
        let kept = name.unicodeScalars.filter { !CharacterSet.controlCharacters.contains($0) }
        return String(String.UnicodeScalarView(kept.prefix(maximumNameLength)))
    }

    static func digest(_ token: String) -> SHA256.Digest { SHA256.hash(data: Array(token.utf8)) }
}
