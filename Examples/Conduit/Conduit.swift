import ApusApp

/// A blogging site with the API of RealWorld (github.com/realworld-apps/realworld), so that project's frontends can use it.
///
/// The API is not ours to choose: it fixes the paths, the statuses, the place of the token and the body of an error.
@main
struct Conduit: App {
    static let components: [any Component.Type] = [Blog.self]
    static let login: [LoginProvider] = [.sessions(of: Blog.self).sent(in: .authorization(scheme: "Token"))]
    static let errorFormat: ErrorFormat = .json { ErrorResponse($0) }
    /// Any page may call the API. That is safe because a browser never adds the token by itself, as it would a cookie.
    static let cors: CORSSettings = .init(origins: ["*"])
    static let hasMillisecondDates: Bool = true
}
