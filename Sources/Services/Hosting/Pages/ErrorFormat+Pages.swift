public import ApusRPC
import HTTPTypes
import Hummingbird

extension ErrorFormat {
    /// Sends an error as a page to a client that accepts `text/html` by name, as a browser does when it opens a page.
    ///
    /// - Parameters:
    ///   - loginPath: a browser is redirected there instead of getting 401. After a GET, the parameter `next` has the
    ///     path and query that it asked for. It must be a path of this site.
    ///   - other: the format for all other clients.
    public static func withPages(
        loginPath: String? = nil, policy: PagePolicy = .standard, otherwise other: ErrorFormat = .problem,
        _ page: @escaping @Sendable (Problem) -> HTML
    ) -> ErrorFormat {
        // The redirect would go to `/` instead, and might never end.
        precondition(loginPath.map { SameOrigin.path($0) != nil } ?? true, "`loginPath` must be a path such as /login")
        var format: ErrorFormat = other
        format.page = { problem, request in
            guard acceptsPages(request) else { return nil }
            var response: Response =
                loginPath.flatMap { redirect(to: $0, after: problem, request) }
                ?? .html(page(problem), status: HTTPResponse.Status(code: problem.status), policy: policy)
            for (name, value) in problem.headers.sorted(by: { $0.key < $1.key }) {
                guard let name = HTTPField.Name(name), !response.headers.contains(name) else { continue }
                response.headers[name] = value
            }
            return response
        }
        return format
    }

    private static func redirect(to loginPath: String, after problem: Problem, _ request: HTTPRequest) -> Response? {
        let target: String = request.path ?? "/"
        // If the login page itself is rejected, a redirect would never end.
        let isLogin: Bool = target.prefix { $0 != "?" } == loginPath.prefix { $0 != "?" }
        guard problem.status == 401, !isLogin else { return nil }
        return .seeOther(FormFields.url(loginPath, ["next": request.method == .get ? target : ""]), fallback: loginPath)
    }

    private static func acceptsPages(_ request: HTTPRequest) -> Bool {
        let types: [Substring] = request.headerFields[values: .accept].flatMap { $0.split(separator: ",") }
        return types.lazy.map { HeaderValue(String($0)) }.contains { type in
            type.essence == "text/html" && type.parameters["q"].flatMap { Double($0) } != 0
        }
    }
}
