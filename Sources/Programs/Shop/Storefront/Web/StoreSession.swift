import ApusApp
import ApusSecurity
import ApusText

/// The tokens of a logged-in browser. They are stored only in its cookie, so every instance can serve it.
struct StoreSession: Equatable, Sendable {
    private struct Claims: Decodable {
        let sub: String
    }

    let refreshToken: String
    let accessToken: String
    /// The unverified subject of the access token. It only selects paths and partitions; the services verify the token.
    let userID: String

    init?(refreshToken: String, accessToken: String) {
        guard let payload = accessToken.split(separator: ".").dropFirst().first,
            let json = Base64URL.decode(payload.utf8), let claims = try? JSONCoding.decode(Claims.self, from: json),
            Identifiers.isRecordID(claims.sub)
        else { return nil }
        self.refreshToken = refreshToken
        self.accessToken = accessToken
        userID = claims.sub
    }

    init?(cookie: String) {
        let parts: [Substring] = cookie.split(separator: ":")
        guard parts.count == 2 else { return nil }
        self.init(refreshToken: String(parts[0]), accessToken: String(parts[1]))
    }

    var cookie: String { "\(refreshToken):\(accessToken)" }
}
