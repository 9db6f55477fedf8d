import ApusDeployment
import ApusJSON
import Foundation
import NIOHTTP1

/// Identifies a token's owner with the `TokenReview` API. The caller needs the cluster role `system:auth-delegator`.
package struct KubernetesTokenReview: Sendable {
    private struct ReviewResponse: Decodable {
        struct User: Decodable {
            let username: String?
        }

        struct Status: Decodable {
            let authenticated: Bool?
            let user: User?
            let audiences: [String]?
        }

        let status: Status
    }

    private static let path = "/apis/authentication.k8s.io/v1/tokenreviews"

    private let api: KubernetesAPI
    private let audience: String

    /// - Parameter audience: the required audience, so that a token meant for another service cannot be replayed.
    package init(_ access: KubernetesAccess, audience: String, timeout: Duration = .seconds(30)) {
        (api, self.audience) = (KubernetesAPI(access: access, timeout: timeout), audience)
    }

    /// - Returns: nil for a token that is not valid, not for the audience, or not a service account's.
    /// - Throws: `DeploymentError` if the review fails.
    package func serviceAccount(of token: String) async throws -> (namespace: String, account: String)? {
        let spec = JSONValue.object(["token": .string(token), "audiences": .array([.string(audience)])])
        let review = JSONValue.object(["apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec])
        let body = try await api.send(.POST, Self.path, review)
        guard let status = try? JSONDecoder().decode(ReviewResponse.self, from: body).status else {
            throw DeploymentError(.failed, "the response of \(api.access.server) is not a TokenReview")
        }
        // An authenticator without audience support accepts the token and returns no audiences.
        guard status.authenticated == true, status.audiences?.contains(audience) == true,
            let name = status.user?.username?.wholeMatch(of: /system:serviceaccount:([^:]+):([^:]+)/)
        else { return nil }
        return (String(name.1), String(name.2))
    }
}
