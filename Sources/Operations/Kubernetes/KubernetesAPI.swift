import ApusDeployment
import ApusJSON
import ApusNetErrors
import ApusText
import AsyncHTTPClient
import Foundation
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

    /// The limit on retries after a response with `Retry-After`, as in client-go.
    static let maxRetries: Int = 10
    private static let maxPages = 200

    let access: KubernetesAccess
    private let timeout: Duration
    private let transport: KubernetesTransport

    init(access: KubernetesAccess, timeout: Duration) {
        self.access = access
        self.timeout = timeout
        transport = KubernetesTransport(access)
    }

    /// - Parameter parts: the resource, a name, a subresource.
    func path(_ group: String, _ parts: String...) throws(DeploymentError) -> String {
        for name in [access.namespace] + parts where name.wholeMatch(of: /[a-z0-9][a-z0-9.\-]{0,252}/) == nil {
            throw DeploymentError(.notFound, "there is no '\(name)': Kubernetes has no such names")
        }
        return ([group, "namespaces", access.namespace] + parts).joined(separator: "/")
    }

    /// - Parameter pageSize: the number of items per request. The default is the same as kubectl's.
    func list<Item: Decodable>(_ path: String, pageSize: Int = 500) async throws -> [Item] {
        var (items, next) = ([Item](), "")
        for _ in 0..<Self.maxPages {
            let page: Page<Item> = try await get("\(path)?limit=\(pageSize)\(next)")
            items += page.items ?? []
            guard let token = page.metadata?.continue, !token.isEmpty else { return items }
            next = "&continue=" + URLCoding.escape(token)
        }
        throw DeploymentError(.failed, "\(path) has more than \(Self.maxPages) pages")
    }

    func get<Object: Decodable>(_ path: String) async throws -> Object {
        let body: Data = try await send(.GET, path)
        do {
            return try JSONCoding.decode(Object.self, from: body)
        } catch {
            throw DeploymentError(
                .failed, "the response of \(access.server) to \(path) is not a Kubernetes object: \(error)")
        }
    }

    /// - Parameter body: for a PATCH, a JSON merge patch (RFC 7386).
    @discardableResult
    func send(_ method: HTTPMethod, _ path: String, _ body: JSONValue? = nil) async throws -> Data {
        var request: HTTPClientRequest = HTTPClientRequest(url: path)
        request.method = method
        request.headers = ["accept": "application/json", "user-agent": "apus"]
        if let body {
            request.headers.add(
                name: "content-type", value: method == .PATCH ? "application/merge-patch+json" : "application/json")
            request.body = .bytes(try JSONEncoder().encode(body))
        }
        var retries: Int = 0
        var waited: Duration = .zero
        while true {
            let (head, body) = try await authenticated(request)
            if (200..<300).contains(head.status.code) { return body }
            guard let delay = head.retryDelay, retries < Self.maxRetries, waited + delay <= timeout else {
                throw failure(head.status.code, body)
            }
            retries += 1
            waited += delay
            try await Task.sleep(for: delay)
        }
    }

    /// Sends the request with credentials, and once more with new ones if the server rejects those of a plugin.
    private func authenticated(_ request: HTTPClientRequest) async throws -> (head: HTTPResponseHead, body: Data) {
        guard let plugin = access.activePlugin else { return try await exchange(access.sign(request, with: nil)) }
        let credential: ExecCredential = try await plugin.credential(within: timeout)
        let response: (head: HTTPResponseHead, body: Data) = try await exchange(access.sign(request, with: credential))
        guard response.head.status == .unauthorized else { return response }
        plugin.discard(credential)
        return try await exchange(access.sign(request, with: plugin.credential(within: timeout)))
    }

    private func exchange(_ request: HTTPClientRequest) async throws -> (head: HTTPResponseHead, body: Data) {
        do {
            return try await withTimeLimit(timeout) { try await transport.send(request) }
        } catch {
            try Task.checkCancellation()
            let reason = describe(connectionError: error)
            throw error is KubernetesTransport.NameError
                || [.untrustedCertificate, .otherName].contains(TLSReason(error))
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
            code, "Kubernetes responded with \(status): \(message ?? String(decoding: body.prefix(200), as: UTF8.self))"
        )
    }
}

extension HTTPResponseHead {
    /// The delay from `Retry-After`. An eviction that violates a disruption budget has none.
    fileprivate var retryDelay: Duration? {
        guard status == .tooManyRequests || status.code >= 500 else { return nil }
        return headers.first(name: "retry-after").flatMap { UInt32($0) }.map { .seconds($0) }
    }
}
