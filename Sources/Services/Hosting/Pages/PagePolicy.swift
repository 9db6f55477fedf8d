import Crypto
import Foundation
public import HTTPTypes

/// The security headers of a page.
public struct PagePolicy: Sendable {
    /// The headers, which can be changed or removed.
    public var headers: HTTPFields = [.xContentTypeOptions: "nosniff", .cacheControl: "no-store"]

    /// Lets a page load files of its own origin, and have inline styles and `data:` images. Inline scripts do not run,
    /// forms go only to the same origin, no other page can frame it, and caches do not store it.
    public static let standard: PagePolicy = PagePolicy(
        "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; object-src 'none'; "
            + "base-uri 'none'; form-action 'self'; frame-ancestors 'none'", referrer: "same-origin")

    /// Creates the policy of pages that have one inline style and one inline script, and load no files.
    public init(style: HTML, script: HTML, allowsForms: Bool) {
        // Neither sends a path or query, but `no-referrer` would also hide the `Origin` of a form.
        self.init(
            "default-src 'none'; style-src '\(style.policyHash)'; script-src '\(script.policyHash)'; "
                + "connect-src 'self'; img-src data:; base-uri 'none'; form-action '\(allowsForms ? "self" : "none")'; "
                + "frame-ancestors 'none'", referrer: allowsForms ? "strict-origin" : "no-referrer")
    }

    private init(_ contentSecurityPolicy: String, referrer: String) {
        headers[.contentSecurityPolicy] = contentSecurityPolicy
        for (name, value) in [("Referrer-Policy", referrer), ("Cross-Origin-Opener-Policy", "same-origin")] {
            if let name = HTTPField.Name(name) { headers[name] = value }
        }
    }

    /// Returns the policy with a further source in a directive of its `Content-Security-Policy`.
    ///
    ///     PagePolicy.standard.allowing("https://images.example", in: "img-src")
    ///
    /// A directive for files that the policy lacks begins with the sources of `default-src`.
    public func allowing(_ source: String, in directive: String) -> PagePolicy {
        guard let text = headers[.contentSecurityPolicy] else { return self }
        var directives: [[String]] = text.split(separator: ";").map { $0.split(separator: " ").map(String.init) }
        func sources(of name: String) -> [String]? {
            directives.first { $0.first == name }.map { Array($0.dropFirst()) }
        }
        let inherited: [String]? = directive.contains("-src") ? sources(of: "default-src") : nil
        let kept: [String] = (sources(of: directive) ?? inherited ?? []).filter { $0 != "'none'" }
        directives.removeAll { $0.first == directive }
        directives.append([directive] + kept + [source])
        var policy: PagePolicy = self
        policy.headers[.contentSecurityPolicy] = directives.map { $0.joined(separator: " ") }.joined(separator: "; ")
        return policy
    }

    /// Returns the policy with permission for a `script` element that has exactly this content.
    ///
    /// It is a constant, because a user's text in it would be permitted to run too. Pass values in `data-` attributes.
    public func allowing(script: StaticString) -> PagePolicy {
        allowing("'\(HTML(stringLiteral: script).policyHash)'", in: "script-src")
    }
}

extension HTML {
    /// The name of this text in a content security policy, as an inline style or script.
    public var policyHash: String {
        "sha256-" + Data(SHA256.hash(data: Array(text.utf8))).base64EncodedString()
    }
}
