import ApusDocuments
import ApusNet
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

struct HTTPSender: Sendable {
    private struct Response: Sendable {
        let status: UInt
        let location: String?
        let body: [UInt8]
    }

    private static let maxRedirects: Int = 10
    private static let maxResponseBytes: Int = 1 << 16
    private static let maxQuotedScalars: Int = 200
    /// The fields that `oauth2` has too.
    static let connectionFields: [String] = ReceiverProxy.fields + ["tls_config"]

    private let tls: ReceiverTLS
    private let proxy: ReceiverProxy?
    private var credentials: ReceiverCredentials?
    private var headers: [(name: String, value: Secret)] = []
    private var followsRedirects: Bool = true
    private var allowsHTTP2: Bool = true

    init(_ node: PolicyNode?, in file: RoutingFile) throws {
        let names: [String] = ["follow_redirects", "enable_http2", "http_headers"]
        let fields = try node.map {
            try PolicyFields($0, allowing: names + Self.connectionFields + ReceiverCredentials.fields)
        }
        try self.init(connection: fields)
        guard let fields else { return }
        credentials = try ReceiverCredentials(fields, in: file)
        followsRedirects = try fields["follow_redirects"]?.bool() ?? true
        allowsHTTP2 = try fields["enable_http2"]?.bool() ?? true
        for (name, node) in try fields["http_headers"]?.entries() ?? [] {
            let header = try PolicyFields(node, allowing: ["values", "secrets", "files"])
            for value in try header.list("values") + header.list("secrets") {
                headers.append((name, Secret.inline(try value.string())))
            }
            for path in try header.list("files") { headers.append((name, Secret.file(try path.path()))) }
        }
    }

    init(connection fields: PolicyFields?) throws {
        tls = try ReceiverTLS(fields?["tls_config"])
        proxy = try fields.flatMap { try ReceiverProxy($0) }
    }

    static func components(of url: String) -> URLComponents? {
        guard let parts = URLComponents(string: url), ["http", "https"].contains(parts.scheme?.lowercased()),
            parts.host?.isEmpty == false
        else { return nil }
        return parts
    }

    /// Returns the beginning of the body of a successful response.
    ///
    /// Only 307 and 308 are followed, because the other redirects drop the body. Credentials stay with their origin.
    func send(_ request: ReceiverRequest) async throws -> [UInt8] {
        guard let origin = Self.components(of: request.url) else {
            throw Integration.Failure(description: "the URL is not a valid HTTP or HTTPS URL", isFinal: true)
        }
        var own: HTTPHeaders = HTTPHeaders(try headers.map { ($0.name, try $0.value.value()) })
        var authorization: String? = request.authorization
        if authorization == nil { authorization = try await credentials?.authorization() }
        if let value = authorization ?? origin.user.map({ ReceiverCredentials.basic($0, origin.password) }) {
            own.replaceOrAdd(name: "Authorization", value: value)
        }
        var url: URLComponents = origin
        for _ in 0...Self.maxRedirects {
            let isOrigin: Bool = (url.scheme, url.host, url.port) == (origin.scheme, origin.host, origin.port)
            let response: Response = try await execute(request, at: url, headers: isOrigin ? own : [:])
            if (200..<300).contains(response.status) { return response.body }
            guard followsRedirects, response.status == 307 || response.status == 308, let location = response.location,
                let target = URL(string: location, relativeTo: url.url),
                let next = Self.components(of: target.absoluteString), next.scheme == "https" || url.scheme == "http"
            else { throw Self.failure(response, url: url) }
            url = next
        }
        throw Integration.Failure(description: "more than \(Self.maxRedirects) redirects", isFinal: true)
    }

    private func execute(_ source: ReceiverRequest, at url: URLComponents, headers: HTTPHeaders) async throws
        -> Response
    {
        var configuration = HTTPClient.Configuration.standard
        configuration.tlsConfiguration = tls.configuration
        configuration.proxy = proxy?.server(for: url)
        if !allowsHTTP2 { configuration.httpVersion = .http1Only }
        var url: URLComponents = url
        var defaults: [(String, String)] = [("Content-Type", source.contentType), ("User-Agent", "Apus")]
        if let name = tls.serverName, let host = url.host, url.scheme == "https", configuration.proxy == nil {
            // The client verifies the name in the URL, so that name has to resolve to the actual host.
            configuration.dnsOverride = [name: host]
            defaults.append(("Host", host + (url.port.map { ":\($0)" } ?? "")))
            url.host = name
        }
        var request = HTTPClientRequest(url: url.string ?? "")
        request.method = source.isPut ? .PUT : .POST
        request.headers = headers
        request.headers.add(contentsOf: defaults.filter { !headers.contains(name: $0.0) })
        request.body = .bytes(source.body)
        return try await HTTPClient.withHTTPClient(configuration: configuration) { [request] client in
            let response = try await client.execute(request, deadline: .distantFuture)
            // Only the status matters, so an overlong or truncated body must not cause a duplicate notification.
            let body: ByteBuffer? = try? await response.body.collect(upTo: Self.maxResponseBytes)
            return Response(
                status: response.status.code, location: response.headers.first(name: "Location"),
                body: body.map { Array($0.readableBytesView) } ?? [])
        }
    }

    /// Quotes the server's reason, unless it is a web page or repeats the URL's path, which may be a secret.
    private static func failure(_ response: Response, url: URLComponents) -> Integration.Failure {
        let body: String = String(String(decoding: response.body, as: UTF8.self).singleLine.unicodeScalars[...].trimmed)
        let repeatsURL: Bool = url.path.count > 1 && body.contains(url.path)
        let isQuoted: Bool = !body.isEmpty && !body.hasPrefix("<") && !repeatsURL
        return Integration.Failure(
            description: "the server responded with status \(response.status)"
                + (isQuoted ? ": \(body.truncated(toScalars: maxQuotedScalars))" : ""),
            isFinal: response.status < 500 && response.status != 408 && response.status != 429)
    }
}
