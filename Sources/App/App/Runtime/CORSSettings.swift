import HTTPTypes

/// The web pages of other origins that may call the public port, with any method and header. See `App.cors`.
public struct CORSSettings: Sendable {
    var origins: [String]
    let exposedHeaders: [String]
    let allowsCredentials: Bool

    /// Creates settings that allow some origins.
    ///
    /// - Parameters:
    ///   - origins: such as `https://app.example`, where one `*` stands for any text. `APUS_CORS_ORIGINS` adds more.
    ///   - exposedHeaders: the response headers that pages may read, besides `Location`, `Retry-After` and `WWW-Authenticate`.
    ///   - allowsCredentials: whether browsers may send cookies, which excludes the origin `*`. Bearer tokens do not need it.
    public init(origins: [String], exposedHeaders: [String] = [], allowsCredentials: Bool = false) {
        self.origins = origins
        self.exposedHeaders = ["Location", "Retry-After", "WWW-Authenticate"] + exposedHeaders
        self.allowsCredentials = allowsCredentials
    }

    /// Throws `AppError.invalid`, which names `source`, for an origin that these settings cannot allow.
    func check(_ origins: [String], from source: String) throws {
        for origin in origins
        where origin == "*" ? allowsCredentials : origin.wholeMatch(of: /[a-z][a-z0-9+.\-]*:\/\/[^\/A-Z]+/) == nil {
            throw AppError.invalid("\(source): '\(origin)' is not like https://app.example, or * without credentials")
        }
    }

    /// Returns the headers of a response to a page of this origin, or nil unless it is allowed.
    func headers(for origin: String) -> HTTPFields? {
        let isAllowed: Bool = origins.contains { pattern in
            guard let star = pattern.firstIndex(of: "*") else { return origin == pattern }
            return origin.hasPrefix(pattern[..<star]) && origin.hasSuffix(pattern[star...].dropFirst())
        }
        var headers: HTTPFields = [.accessControlAllowOrigin: origin]
        headers[.accessControlExposeHeaders] = exposedHeaders.joined(separator: ", ")
        headers[.accessControlAllowCredentials] = allowsCredentials ? "true" : nil
        return isAllowed ? headers : nil
    }
}

/// Responds to preflights, and marks responses. The host marks errors, through `HostSettings.corsHeaders`.
struct CORSHandler: RouterMiddleware {
    typealias Context = ServiceContext

    private static let maxAgeSeconds: Int = 600

    private let settings: CORSSettings

    init(_ settings: CORSSettings) throws {
        try settings.check(settings.origins, from: "CORS")
        self.settings = settings
    }

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let headers: HTTPFields? = request.headers[.origin].flatMap { settings.headers(for: $0) }
        var response: Response = .noContent
        if headers != nil, request.method == .options, let method = request.headers[.accessControlRequestMethod] {
            response.headers[.accessControlAllowMethods] = method
            response.headers[.accessControlAllowHeaders] = request.headers[.accessControlRequestHeaders]
            response.headers[.accessControlMaxAge] = String(Self.maxAgeSeconds)
        } else {
            response = try await next(request, context)
        }
        response.headers.append(HTTPField(name: .vary, value: "Origin"))
        for field in headers ?? HTTPFields() { response.headers[field.name] = field.value }
        return response
    }
}
