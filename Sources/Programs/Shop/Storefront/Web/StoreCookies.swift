import ApusConsole
import Foundation

struct StoreCookies: Sendable {
    static let sessionSeconds: Int = 30 * 86_400

    let session: PageCookie
    /// Holds a random secret, which protects the forms that need no login.
    let csrf: PageCookie
    /// Carries a message across a redirect.
    let notice: PageCookie

    init(publicURL: String) {
        let isSecure: Bool = publicURL.hasPrefix("https:")
        // Browsers share cookies between the ports of a host. The prefix keeps other subdomains from setting them.
        let port: String = URL(string: publicURL)?.port.map { "-\($0)" } ?? ""
        let prefix: String = "\(isSecure ? "__Host-" : "")shop\(port)"
        session = PageCookie(name: "\(prefix)-session", isSecure: isSecure)
        csrf = PageCookie(name: "\(prefix)-csrf", isSecure: isSecure)
        notice = PageCookie(name: "\(prefix)-notice", isSecure: isSecure)
    }
}
