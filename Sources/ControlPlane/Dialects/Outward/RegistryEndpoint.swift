import ApusCoordination
import ApusJSON
import ApusNet
import ApusResilience
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// One HTTP server of an external registry. Its errors never show credentials.
struct RegistryEndpoint: Sendable {
    private static let timeout = Duration.seconds(5)
    private static let maxResponseBytes = 64 << 10
    private static let maxQuotedBytes = 300
    private static let unescaped = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-._~:"))

    /// Lives as long as the process. It follows no redirect, which would hand the token to another server.
    private static let http: HTTPClient = .make()

    /// Ends with "/".
    private let base: String
    private var headers: HTTPHeaders

    init(_ url: String, headers: [(String, String)] = []) throws {
        guard var parts = URLComponents(string: url.trimmingCharacters(in: .whitespacesAndNewlines)),
            ["http", "https"].contains(parts.scheme), parts.host?.isEmpty == false,
            (1...65_535).contains(parts.port ?? 80),
            parts.query == nil, parts.fragment == nil
        else {
            throw CoordinationError(
                .invalidRequest, "invalid URL of a registry: expected http[s]://[user:password@]host[:port][/path]")
        }
        self.headers = HTTPHeaders(headers + [("Accept", "application/json"), ("Content-Type", "application/json")])
        if let user = parts.user {
            self.headers.add(
                name: "Authorization",
                value: "Basic " + Data("\(user):\(parts.password ?? "")".utf8).base64EncodedString())
        }
        (parts.user, parts.password) = (nil, nil)
        base = (parts.string ?? "") + (parts.path.hasSuffix("/") ? "" : "/")
    }

    /// - Throws: `CoordinationError`: `.invalidRequest` for a status 4xx, `.unavailable` for any other failure.
    func send(_ method: HTTPMethod, _ path: [String], body: JSONValue? = nil) async throws {
        let escaped = path.compactMap { $0.addingPercentEncoding(withAllowedCharacters: Self.unescaped) }
        var request = HTTPClientRequest(url: base + escaped.joined(separator: "/"))
        (request.method, request.headers) = (method, headers)
        request.body = body.map { .bytes($0.bytes) }
        let (status, text) = try await response(to: request)
        guard status / 100 != 2 else { return }
        throw CoordinationError(
            status / 100 == 4 ? .invalidRequest : .unavailable,
            "\(method.rawValue) \(request.url): status \(status) \(text)")
    }

    private func response(to request: HTTPClientRequest) async throws -> (status: UInt, text: String) {
        do {
            return try await Deadline.within(Self.timeout) {
                let response = try await Self.http.execute(request, deadline: .distantFuture)
                let body = try await response.body.collect(upTo: Self.maxResponseBytes)
                return (
                    response.status.code,
                    String(decoding: body.readableBytesView.prefix(Self.maxQuotedBytes), as: UTF8.self)
                )
            }
        } catch {
            throw CoordinationError(.unavailable, "no response from \(base)", cause: error)
        }
    }
}
