import ApusHTTP
import ApusNet
import ApusObservability
import ApusPrimitives
import ApusText
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

extension ScrapeTarget {
    static let timeoutSeconds: Int64 = 10
    /// The size limit of a page, before and after decompression.
    static let maxBytes: Int = 16 << 20
    static let maxRedirects: Int = 10
    private static let accept: String =
        "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,"
        + "text/plain;version=0.0.4;q=0.5,*/*;q=0.1"

    /// A response, before it is decompressed.
    struct Page: Sendable {
        let headers: HTTPHeaders
        let body: ByteBuffer

        func parsed() throws -> PrometheusText {
            let isGzip: Bool = headers.first(name: "Content-Encoding")?.lowercased() == "gzip"
            let type: String = headers.first(name: "Content-Type")?.lowercased() ?? ""
            return try PrometheusText(
                Array(buffer: isGzip ? Gzip.decompress(body, limit: ScrapeTarget.maxBytes) : body),
                isOpenMetrics: type.hasPrefix("application/openmetrics-text"))
        }
    }

    /// Reads `passwordFile` or `tokenFile`, and returns the value of the `Authorization` header.
    ///
    /// - Throws: `ConsoleError`, without the content of the file.
    package func authorization() throws -> String? {
        if let user {
            let password: String = try passwordFile.map { try Self.secret(in: $0, kind: "password") } ?? ""
            return "Basic \(Data("\(user):\(password)".utf8).base64EncodedString())"
        }
        guard let tokenFile else { return nil }
        let token: String = try Self.secret(in: tokenFile, kind: "token")
        guard !token.isEmpty, token.utf8.allSatisfy({ (0x20...0x7E).contains($0) }) else {
            throw ConsoleError("the token file \(tokenFile) must have one line of ASCII")
        }
        return token.utf8.contains(0x20) ? token : "Bearer \(token)"
    }

    private static func secret(in path: String, kind: String) throws -> String {
        do {
            return try TextFile.decode(Data(contentsOf: URL(filePath: path))).trimmingCharacters(
                in: .whitespacesAndNewlines)
        } catch {
            throw ConsoleError("cannot read the \(kind) file \(path): \(ErrorText.reason(error))")
        }
    }

    /// Follows redirects. Only the target's own scheme, host and port get `authorization`.
    func fetch(authorization: String?) async throws -> Page {
        guard let first = URL(string: url) else { throw ConsoleError("the URL is not valid") }
        var current: URL = first
        for _ in 0...Self.maxRedirects {
            var request = HTTPClientRequest(url: current.absoluteString)
            request.headers = [
                "Accept": Self.accept, "Accept-Encoding": "gzip", "User-Agent": "apus/\(ApusVersion.number)",
                "X-Prometheus-Scrape-Timeout-Seconds": "\(Self.timeoutSeconds)",
            ]
            if let authorization, Self.origin(of: current) == Self.origin(of: first) {
                request.headers.add(name: "Authorization", value: authorization)
            }
            let response = try await HTTPClient.console.execute(request, timeout: .seconds(Self.timeoutSeconds))
            let body: ByteBuffer = try await response.body.collect(upTo: Self.maxBytes)
            if response.status == .ok { return Page(headers: response.headers, body: body) }
            guard [301, 302, 303, 307, 308].contains(response.status.code),
                let location = response.headers.first(name: "Location")
            else { throw ConsoleError("the target responded with \(response.status.code)") }
            // The client would also connect to a Unix socket.
            guard let next = URL(string: location, relativeTo: current)?.absoluteURL, Self.origin(of: next) != nil
            else {
                throw ConsoleError("the target redirects to a URL that is not http or https")
            }
            current = next
        }
        throw ConsoleError("the target redirects more than \(Self.maxRedirects) times")
    }

    private static func origin(of url: URL) -> String? {
        guard let scheme = url.scheme?.lowercased(), let usual = ["http": 80, "https": 443][scheme],
            let host = url.host?.lowercased()
        else { return nil }
        return "\(scheme) \(host) \(url.port ?? usual)"
    }
}

extension HTTPClient {
    /// Fails immediately if the connection is refused, and does not follow redirects.
    static let console: HTTPClient = .make()
}
