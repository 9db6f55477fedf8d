import ApusHTTP
import ApusRPC
import HTTPTypes
public import Hummingbird
import NIOCore

extension Request {
    private static let formType: String = "application/x-www-form-urlencoded"

    /// Reads a form: the query of a GET or HEAD, and otherwise the body. Line breaks become `\n`.
    ///
    /// - Parameter origins: the other sites whose pages may post this form, such as `https://pay.example`, besides those
    ///   of `APUS_ALLOWED_ORIGINS`.
    /// - Throws: `Problem` 403 if a page of another origin has posted it, also through a proxy; 413 for a body above the
    ///   route's limit; 415 unless it is URL-encoded; and the errors of `FormFields.init(encoded:maxFields:)`.
    public func form(context: some RequestContext, allowing origins: [String] = []) async throws -> FormFields {
        if isRead { return try FormFields(encoded: uri.query ?? "").withPlainLineBreaks }
        if isForged(allowing: origins) {
            throw Problem.forbidden("This form was sent from another site. Open it on this site, and send it again.")
        }
        let type: String? = headers[.contentType]
        let wrongType: Problem = .unsupportedMediaType(type.map { String($0.prefix(100)) }, accepted: [Self.formType])
        if let type, HeaderValue(type).essence != Self.formType { throw wrongType }
        let bytes: ByteBuffer = try await body.collect(upTo: context.maxUploadSize)
        if type == nil, bytes.readableBytes > 0 { throw wrongType }
        guard let text = String(validating: bytes.readableBytesView, as: UTF8.self) else {
            throw FormFields.invalidText
        }
        return try FormFields(encoded: text).withPlainLineBreaks
    }

    /// Returns the value of a cookie that `Response.setCookie` has set; nil if it is absent or empty.
    ///
    /// A write that a page of another origin has caused has no cookies, so that it cannot act for the visitor. Visitors
    /// can change their own cookies.
    public func cookie(_ name: String) -> String? {
        guard let value = CookieHeader.values(of: name, in: headers).first else { return nil }
        return isRead || !isForged(allowing: []) ? value : nil
    }

    private var isRead: Bool { method == .get || method == .head }

    private func isForged(allowing origins: [String]) -> Bool {
        CrossSiteGuard(hosts: [], origins: origins).isCrossSite(authority: head.authority ?? "", isRead: false) {
            name in
            headers.first { $0.name.canonicalName == name }?.value
        }
    }
}
