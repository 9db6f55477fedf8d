import Crypto
import Foundation
import HTTPTypes
public import Hummingbird

/// Pages in the console's style for a service's own routes, such as a status page. They ask nobody who they are, hold no
/// forms, and carry their style and script with them, so a gateway needs no further route.
public struct PublicPages: Sendable {
    /// Names style and script by their hashes, so that injected markup would stay dead.
    private static let policy =
        "default-src 'none'; style-src '\(ConsoleAssets.style.policyHash)'; script-src '\(ConsoleAssets.live.policyHash)'; "
        + "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    private static let head: HTML = """
        <link rel='icon' href='data:image/svg+xml;base64,\(Data(ConsoleAssets.icon.text.utf8).base64EncodedString())'>
        <noscript><meta http-equiv='refresh' content='5'></noscript><style>\(ConsoleAssets.style)</style>
        """

    private let layout: PageLayout

    public init(name: String, tabs: [ConsoleTab]) {
        layout = PageLayout(name: name, tabs: tabs)
    }

    /// - Parameter path: where it is served, to mark its tab.
    public func response(_ page: ConsolePage, at path: String) -> Response {
        let script: HTML = "<script type='module'>\(ConsoleAssets.live)</script>"
        let html = layout.render(page, at: path, head: "\(Self.head)\(if: page.refresh != nil, script)")
        var response = Response(text: html.text, type: "text/html", status: page.status)
        response.headers[.contentSecurityPolicy] = Self.policy
        response.headers[.xContentTypeOptions] = "nosniff"
        response.headers[.cacheControl] = "no-store"
        for (name, value) in [("Referrer-Policy", "no-referrer"), ("Cross-Origin-Opener-Policy", "same-origin")] {
            if let name = HTTPField.Name(name) { response.headers[name] = value }
        }
        return response
    }
}

extension HTML {
    /// How a content security policy names this text as an inline style or script.
    public var policyHash: String {
        "sha256-" + Data(SHA256.hash(data: Array(text.utf8))).base64EncodedString()
    }
}
