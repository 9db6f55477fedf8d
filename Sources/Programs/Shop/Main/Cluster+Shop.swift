import ApusApp
import ApusCluster
import ApusGateway

extension Cluster {
    static var shop: Cluster {
        var cluster = Cluster()
        cluster.configureGateway = { gateway, _ in
            // Under heavy load, an idle connection that is closed would be opened again a moment later.
            gateway.maxIdlePerInstance = 2_048
            // Parking saves memory in a flash sale, but costs system calls for every request.
            gateway.parkingThreshold = 2_048
        }
        cluster.meshPolicies = [dashboardPolicy, paymentPolicy]
        // A local mailer keeps the partitions' events local, and serves probes while the process owns no partition.
        cluster.partitionCompanions = [Mailer.self]
        cluster.greeting = OpeningMessage.text
        return cluster
    }

    /// Admits callers without an identity, so that an operator can reach the dashboard's `/internal` routes with curl.
    private static let dashboardPolicy: String = """
        apiVersion: security.istio.io/v1
        kind: PeerAuthentication
        metadata: {name: dashboard, namespace: shop}
        spec:
          selector: {matchLabels: {app: dashboard}}
          mtls: {mode: PERMISSIVE}
        """

    /// A partition of payment passes a call on to another while the buyer's data moves.
    private static let paymentPolicy: String = """
        apiVersion: security.istio.io/v1
        kind: AuthorizationPolicy
        metadata: {name: payment, namespace: shop}
        spec:
          selector: {matchLabels: {app: payment}}
          rules:
            - from: [{source: {principals: [cluster.local/ns/shop/sa/order, cluster.local/ns/shop/sa/payment]}}]
        """
}
