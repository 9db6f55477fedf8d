import ApusDeployment
import ApusKubernetes
import Testing

struct TokenReviewTests {
    @Test func `a token counts when it is a service account's and has the audience`() async throws {
        try await APIServer.run { server in
            let review = KubernetesTokenReview(try .kubeconfig(server.kubeconfig()), audience: "mesh")
            let owner = try await review.serviceAccount(of: "system:serviceaccount:shop:order for mesh")
            #expect(owner?.namespace == "shop" && owner?.account == "order")
            let refused = [
                "system:serviceaccount:shop:order for vault", "system:serviceaccount:shop:order for anybody",
                "alice for mesh",
                "nonsense",
            ]
            for token in refused { #expect(try await review.serviceAccount(of: token) == nil, "\(token)") }
            let stranger = KubernetesTokenReview(
                try .kubeconfig(server.kubeconfig(user: "token: wrong")), audience: "mesh")
            await #expect(throws: DeploymentError.self) { try await stranger.serviceAccount(of: "alice for mesh") }
        }
    }
}
