import ApusHTTP
import ApusText
import Foundation
import NIOCore
import NIOHTTP1

struct HTTPRequest: Sendable {
    let head: HTTPRequestHead
    let body: ByteBuffer
    let isSecure: Bool
    let remote: SocketAddress?
    let local: SocketAddress?
    /// The percent-decoded path, without the query. Decoding "%2F" to "/" is safe because no route has path parameters.
    let path: String
    /// The host without its port, from an absolute URL or else from the Host header.
    let host: String
    private let query: Substring

    init(head: HTTPRequestHead, body: ByteBuffer, isSecure: Bool, remote: SocketAddress?, local: SocketAddress?) {
        self.head = head
        self.body = body
        self.isSecure = isSecure
        self.remote = remote
        self.local = local
        var target = head.uri[...]
        var authority = Substring(head.headers.first(name: "host") ?? "")
        if let scheme = ["http://", "https://"].first(where: { target.prefix($0.count).lowercased() == $0 }) {
            target = target.dropFirst(scheme.count)
            authority = target.prefix { $0 != "/" && $0 != "?" }
            target = target.dropFirst(authority.count)
        }
        host = Self.host(of: authority)
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        path = parts.first?.removingPercentEncoding ?? ""
        query = parts.count > 1 ? parts[1] : ""
    }

    var method: HTTPMethod { head.method }

    /// Returns the values of a query parameter. A parameter without "=" has the value "". Malformed values are skipped.
    func queryValues(_ name: String) -> [String] {
        query.split(separator: "&").compactMap { pair in
            let sides = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map {
                URLCoding.decodeField(Array($0.utf8))
            }
            guard sides[0] == name else { return nil }
            return sides.count > 1 ? sides[1] : ""
        }
    }

    private static func host(of authority: Substring) -> String {
        if authority.hasPrefix("["), let end = authority.firstIndex(of: "]") {
            return String(authority[authority.index(after: authority.startIndex)..<end])
        }
        return String(authority.prefix { $0 != ":" })
    }
}

extension HTTPRequestHead {
    init(_ head: RequestHead) {
        self = head.bytes.withUnsafeReadableBytes { bytes in
            HTTPRequestHead(
                version: head.isHTTP10 ? .http1_0 : .http1_1, method: HTTPMethod(rawValue: bytes[head.methodSpan].text),
                uri: bytes[head.wholeTarget].text,
                headers: HTTPHeaders(head.fields.map { (bytes[$0.name].text, bytes[$0.value].text) }))
        }
    }
}

struct HTTPResponse: Sendable {
    var status: HTTPResponseStatus
    var headers: HTTPHeaders = [:]
    var body: ByteBuffer

    init(_ status: HTTPResponseStatus, type: String, _ body: ByteBuffer, headers: HTTPHeaders = [:]) {
        self.status = status
        self.headers = headers
        self.headers.replaceOrAdd(name: "Content-Type", value: type)
        self.body = body
    }

    /// Returns a plain-text response, as Go's `http.Error` does.
    static func text(_ status: HTTPResponseStatus, _ text: String, headers: HTTPHeaders = [:]) -> HTTPResponse {
        var response = HTTPResponse(
            status, type: "text/plain; charset=utf-8", ByteBuffer(string: text), headers: headers)
        response.headers.replaceOrAdd(name: "X-Content-Type-Options", value: "nosniff")
        return response
    }

    static let notFound = text(.notFound, "404 page not found\n")

    static let onlyGet = text(.methodNotAllowed, "Method Not Allowed\n", headers: ["Allow": "GET"])
}
