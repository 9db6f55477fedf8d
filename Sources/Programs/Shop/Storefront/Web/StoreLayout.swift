import ApusApp
import HTTPTypes

enum StoreLayout {
    private static let policy = PagePolicy(style: StoreAssets.style, script: StoreAssets.script, allowsForms: true)
    /// After this time, a page is shown without the size of the cart or the merchant's link.
    private static let navigationTimeout: Duration = .seconds(1)

    /// Sends a browser a page for an error outside the storefront's own routes. Other clients get the problem.
    static let errorFormat: ErrorFormat = .withPages(policy: policy) { problem in
        // A 401 or 405 means that the address belongs to the API, or is the target of a form.
        let page = StorePage([401, 404, 405].contains(problem.status) ? .noPage : problem, retryAt: "")
        // The session is unknown here, and these pages ask for a login if they need one.
        let links: HTML = """
            \(StoreParts.link("My orders", to: OrderPages.path))\(StoreParts.link("Cart", to: CartPages.path))
            """
        return document(page, links: links)
    }

    static func response(_ page: StorePage, to request: StoreRequest, notice: String?) async -> Response {
        // The script ignores the navigation until the last update, so polls skip the calls that render it.
        let isPoll: Bool = page.isLive && request.http.headers.contains { $0.name.canonicalName == "apus-poll" }
        let links: HTML = isPoll ? "" : await navigation(for: request)
        let notices: HTML = """
            \(notice.map { StoreParts.notice($0, .accent) })\(request.problem.map { alert($0, above: page.content) })
            """
        let document: HTML = document(page, links: links, notices: notices)
        var problem: Problem? = page.problem ?? request.problem
        // A gateway must not count the failure of another component against this one.
        if let service = problem?.failedService { problem = problem?.caused(by: service) }
        let status: Int = problem?.status ?? 200
        // A 401 would have to offer HTTP authentication.
        var response: Response = .html(document, status: .init(code: status == 401 ? 403 : status), policy: policy)
        var headers: [String: String] = problem?.headers ?? [:]
        if page.isLive { headers["Refresh"] = "3" }
        for name in ["Refresh", "Retry-After", ServiceResponse.failedServiceHeader] {
            if let field = HTTPField.Name(name) { response.headers[field] = headers[name] }
        }
        return response
    }

    private static func document(_ page: StorePage, links: HTML, notices: HTML = "") -> HTML {
        """
        <!doctype html>
        <html lang='en'><head><meta charset='utf-8'><meta name='viewport' content='width=device-width, initial-scale=1'>
        <title>\(page.title) · Apus Shop</title>\(StoreParts.favicon)<style>\(StoreAssets.style)</style>
        <script type='module'>\(StoreAssets.script)</script></head>
        <body\(if: page.isLive, " data-pending")><a class='skip' href='#main'>Skip to the content</a>
        <header><a class='brand' href='/'>\(StoreParts.logo)Apus Shop</a><nav id='menu' aria-label='Shop'>\(links)</nav></header>
        <main id='main'\(if: page.isNarrow, " class='narrow'")>
        <div class='heading'><div><h1><bdi>\(page.title)</bdi></h1><p>\(page.subtitle)</p></div>\(page.tools)</div>
        \(notices)
        \(page.content)</main>
        <footer><span>The reference application of Apus. Payments are simulated.</span><a href='/sale'>Live sale status</a></footer>
        </body></html>
        """
    }

    private static func alert(_ problem: Problem, above content: HTML) -> HTML {
        StoreParts.notice(
            content.text.contains("aria-invalid='true'") ? "Please correct the marked fields." : problem.explanation,
            .bad)
    }

    private static func navigation(for request: StoreRequest) async -> HTML {
        let api: StoreClient = request.api
        func link(_ text: HTML, _ path: String) -> HTML {
            "<a href='\(path)'\(if: request.http.uri.path == path, " aria-current='page'")>\(text)</a>"
        }
        if api.session != nil {
            async let user: UserAPI.UserResponse = Deadline.within(navigationTimeout) { try await api.user() }
            let cart: CartAPI.CartResponse? = try? await Deadline.within(navigationTimeout) { try await api.cart() }
            let count: Int = cart?.lines.reduce(0) { $0 + Int($1.quantity) } ?? 0
            let isMerchant: Bool = (try? await user)?.merchant == true
            // These calls may have found that the session has ended.
            if api.session != nil {
                return """
                    \(if: isMerchant, link("Merchant", "/merchant"))\(link("My orders", OrderPages.path))
                    \(link("Account", AccountPages.path))\(link("Cart\(if: count > 0, " <b>\(count)</b>")", CartPages.path))
                    \(request.form(LoginPages.logoutPath, "<button>Log out</button>"))
                    """
            }
        }
        return """
            \(link("Cart", CartPages.path))\(link("Log in", LoginPages.url(LoginPages.path, from: request)))
            \(link("Sign up", LoginPages.url(LoginPages.signUpPath, from: request)))
            """
    }
}
