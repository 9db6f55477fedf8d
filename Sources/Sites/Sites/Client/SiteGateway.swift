import ApusNet
import ApusPrimitives
import ApusResilience
import ApusText
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix

struct GatewayFailure: Error {
    let reason: String
    let wasSent: Bool
}

struct SiteGateway: Sendable {
    /// The HTTP client is shared by the whole process, so that no `SiteClient` needs a shutdown.
    private static let http: HTTPClient = .make {
        $0.timeout.connect = .seconds(2)
        // Stay below the servers' idle timeout, so that no request is sent on a connection that a server is closing.
        $0.connectionPool.idleTimeout = .seconds(20)
        $0.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 512
    }

    let url: String
    let site: String?
    let maxResponseBytes: Int

    /// Validates a request before it is sent, so that an invalid request is not counted as a failure of the gateway.
    static func check(_ request: SiteRequest) throws(SiteError) {
        func isToken(_ text: String) -> Bool { !text.isEmpty && text.utf8.allSatisfy(tokenBytes.contains) }
        guard request.path.hasPrefix("/"), URL(string: "http://site\(request.path)") != nil else {
            throw SiteError(.invalidRequest, "expected a path that begins with a slash, found '\(request.path)'")
        }
        guard isToken(request.method) else {
            throw SiteError(.invalidRequest, "'\(request.method)' is not an HTTP method")
        }
        for (name, value) in request.headers
        where !isToken(name) || value.utf8.contains(where: { $0 < 32 && $0 != 9 || $0 == 127 }) {
            throw SiteError(.invalidRequest, "the header '\(name)' has a character that HTTP does not allow")
        }
    }

    /// The characters allowed in a method or header name (RFC 9110, section 5.6.2).
    private static let tokenBytes = Set(
        "!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8)

    func send(_ request: SiteRequest, by deadline: Deadline) async -> Result<SiteResponse, GatewayFailure> {
        var message = HTTPClientRequest(url: url + request.path)
        message.method = HTTPMethod(rawValue: request.method)
        for (name, value) in request.headers { message.headers.add(name: name, value: value) }
        message.headers.replaceOrAdd(
            name: Deadline.headerName, value: deadline.headerValue(at: TimeSource.continuous.now()))
        message.body = request.body.map { .bytes(ByteBuffer(bytes: $0)) }
        do {
            return .success(try await deadline.run { [message] in try await exchange(message) })
        } catch {
            return .failure(Self.failure(error))
        }
    }

    private func exchange(_ message: HTTPClientRequest) async throws -> SiteResponse {
        let response = try await Self.http.execute(message, deadline: .distantFuture)
        var body: [UInt8] = []
        for try await part in response.body {
            body += part.readableBytesView
            guard body.count <= maxResponseBytes else {
                throw GatewayFailure(reason: "the response exceeds \(maxResponseBytes) bytes", wasSent: true)
            }
        }
        let words = (response.headers.first(name: "apus-site") ?? "").split(separator: ";").map { String($0).trimmed }
        return SiteResponse(
            status: Int(response.status.code), headers: response.headers.map { ($0.name, $0.value) }, body: body,
            url: url,
            site: words.first ?? site, remarks: Array(words.dropFirst()))
    }

    private static func failure(_ error: any Error) -> GatewayFailure {
        switch error {
        case let failure as GatewayFailure: failure
        case is ResilienceError: GatewayFailure(reason: "no response before the deadline", wasSent: true)
        case is NIOConnectionError, ChannelError.connectTimeout: GatewayFailure(reason: "no connection", wasSent: false)
        case let error as HTTPClientError
        where [.connectTimeout, .getConnectionFromPoolTimeout, .tlsHandshakeTimeout].contains(error):
            GatewayFailure(reason: "the connection attempt timed out", wasSent: false)
        case let error as IOError where error.errnoCode == ECONNREFUSED:
            GatewayFailure(reason: "no connection", wasSent: false)
        default: GatewayFailure(reason: ErrorText.describe(error), wasSent: true)
        }
    }
}
