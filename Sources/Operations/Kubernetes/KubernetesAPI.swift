import ApusDeployment
import ApusJSON
import ApusText
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// Requests to an API server, with its `Status` errors as `DeploymentError`s.
struct KubernetesAPI: Sendable {
    private struct Page<Item: Decodable>: Decodable {
        struct Metadata: Decodable {
            let `continue`: String?
        }

        let metadata: Metadata?
        let items: [Item]?
    }

    private struct Status: Decodable {
        let message: String
    }

    private static let maxBodyBytes = 64 << 20
    /// As kubectl's.
    private static let pageSize = 500
    private static let maxPages = 200

    let access: KubernetesAccess
    let timeout: Duration

    /// - Parameter parts: the resource, a name, a subresource.
    func path(_ group: String, _ parts: String...) throws(DeploymentError) -> String {
        for name in [access.namespace] + parts where name.wholeMatch(of: /[a-z0-9][a-z0-9.\-]{0,252}/) == nil {
            throw DeploymentError(.notFound, "there is no '\(name)': Kubernetes has no such names")
        }
        return ([group, "namespaces", access.namespace] + parts).joined(separator: "/")
    }

    func list<Item: Decodable>(_ path: String) async throws -> [Item] {
        var (items, next) = ([Item](), "")
        for _ in 0..<Self.maxPages {
            let page: Page<Item> = try await get("\(path)?limit=\(Self.pageSize)\(next)")
            items += page.items ?? []
            guard let token = page.metadata?.continue, !token.isEmpty else { return items }
            next = "&continue=" + URLCoding.escape(token)
        }
        throw DeploymentError(.failed, "\(path) has more than \(Self.maxPages) pages")
    }

    func get<Object: Decodable>(_ path: String) async throws -> Object {
        let (body, decoder) = (try await send(.GET, path), JSONDecoder())
        decoder.dateDecodingStrategy = .iso8601
        do {
            return try decoder.decode(Object.self, from: body)
        } catch {
            throw DeploymentError(.failed, "the answer of \(access.server) to \(path) is not Kubernetes': \(error)")
        }
    }

    /// - Parameter body: for a PATCH, a JSON merge patch (RFC 7386).
    @discardableResult
    func send(_ method: HTTPMethod, _ path: String, _ body: JSONValue? = nil) async throws -> Data {
        var request = HTTPClientRequest(
            url: String(access.server.dropLast(access.server.hasSuffix("/") ? 1 : 0)) + path)
        (request.method, request.tlsConfiguration) = (method, access.tls)
        request.headers = ["accept": "application/json", "user-agent": "apus"]
        // As kubectl: a token is not sent in the clear.
        if access.server.hasPrefix("https:"), let token = try access.bearer() {
            guard token.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
                throw DeploymentError(.invalid, "the token has blanks or characters that are not ASCII")
            }
            request.headers.add(name: "authorization", value: "Bearer \(token)")
        }
        if let body {
            request.headers.add(
                name: "content-type", value: method == .PATCH ? "application/merge-patch+json" : "application/json")
            request.body = .bytes(try JSONEncoder().encode(body))
        }
        let (status, answer) = try await exchange(request)
        guard (200..<300).contains(status) else { throw failure(status, answer) }
        return answer
    }

    private func exchange(_ request: HTTPClientRequest) async throws -> (status: UInt, body: Data) {
        do {
            return try await withTimeLimit(timeout) {
                let response = try await HTTPClient.direct.execute(request, deadline: .distantFuture)
                let received = try await response.body.collect(upTo: Self.maxBodyBytes)
                return (response.status.code, Data(received.readableBytesView))
            }
        } catch {
            try Task.checkCancellation()
            let reason = describe(connectionError: error)
            throw reason.contains("CERTIFICATE_VERIFY_FAILED") || reason.contains("failedToValidateHostname")
                ? DeploymentError(.permissionDenied, "the certificate of \(access.server) is not trusted: \(reason)")
                : DeploymentError(.unavailable, "cannot reach Kubernetes at \(access.server): \(reason)")
        }
    }

    private func failure(_ status: UInt, _ body: Data) -> DeploymentError {
        let code: DeploymentError.Code =
            switch status {
            case 400, 422: .invalid
            case 401, 403: .permissionDenied
            case 404: .notFound
            // 410: a list took so long that its next page has expired.
            case 409, 410: .conflict
            case 429: .refused
            case 500...: .unavailable
            default: .failed
            }
        let message = (try? JSONDecoder().decode(Status.self, from: body))?.message
        return DeploymentError(
            code, "Kubernetes answers \(status): \(message ?? String(decoding: body.prefix(200), as: UTF8.self))")
    }
}
