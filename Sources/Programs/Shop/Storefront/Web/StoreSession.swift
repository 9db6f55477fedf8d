/// The tokens of a logged-in browser. They are stored only in its cookie, so every instance can serve it.
struct StoreSession: Equatable, Sendable {
    let refreshToken: String
    let accessToken: String

    var cookie: String { "\(refreshToken):\(accessToken)" }
}

extension StoreSession {
    init?(cookie: String) {
        let parts: [Substring] = cookie.split(separator: ":")
        guard parts.count == 2 else { return nil }
        self.init(refreshToken: String(parts[0]), accessToken: String(parts[1]))
    }
}
