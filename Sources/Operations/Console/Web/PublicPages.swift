import ApusHosting
import Foundation
import HTTPTypes
public import Hummingbird

/// Pages in the console's style for a service's own routes, such as a status page. They have no authentication and no
/// forms. Their style and script are inline, so a gateway needs no further route.
public struct PublicPages: Sendable {
    private static let policy: PagePolicy = PagePolicy(
        style: ConsoleAssets.style, script: ConsoleAssets.live, allowsForms: false)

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
        return .html(html, status: HTTPResponse.Status(code: page.status), policy: Self.policy)
    }
}
