import ApusHTTP
import HTTPTypes
public import Hummingbird

/// The checks behind `Request.form(context:allowing:)` and `Response.seeOther(_:fallback:)`, for rules of your own.
public enum SameOrigin {
    /// A proxy responds with 502 if the headers exceed its buffer, and may then eject the instance.
    private static let maxPathBytes: Int = 2_048

    /// Returns whether a request comes from a page of the same origin, or nil if the client does not say.
    public static func holds(for request: Request) -> Bool? {
        CrossSiteGuard.isSameOrigin(
            site: HTTPField.Name("Sec-Fetch-Site").flatMap { request.headers[$0] }, origin: request.headers[.origin],
            authority: request.head.authority ?? "")
    }

    /// Returns `target` if a redirect to it stays on this origin and has at most 2,048 bytes, and otherwise nil.
    public static func path(_ target: String) -> String? {
        // Browsers read `//host` and `/\host` as other sites, and drop tabs and line breaks.
        let bytes: String.UTF8View = target.utf8
        guard bytes.count <= maxPathBytes else { return nil }
        let isPlain: Bool = bytes.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "\\") }
        return isPlain && bytes.starts(with: "/".utf8) && !bytes.starts(with: "//".utf8) ? target : nil
    }
}
