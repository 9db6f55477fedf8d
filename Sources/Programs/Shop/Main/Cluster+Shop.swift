import ApusApp
import ApusCluster
import ApusGateway
import ApusSecurity
import ApusShopImport
import ApusSites

extension Cluster {
    static var shop: Cluster {
        var cluster = Cluster()
        cluster.routes = GatewayRoute.shop
        cluster.configureGateway = configure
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

    private static let paymentPolicy: String = """
        apiVersion: security.istio.io/v1
        kind: AuthorizationPolicy
        metadata: {name: payment, namespace: shop}
        spec:
          selector: {matchLabels: {app: payment}}
          rules:
            - from: [{source: {principals: [cluster.local/ns/shop/sa/order]}}]
        """

    private static func configure(_ gateway: inout GatewaySettings, from variables: AppVariables) throws {
        gateway.maxConnections = WaitingRoom.maxRequests
        // Under heavy load, an idle connection that is closed would be opened again a moment later.
        gateway.maxIdlePerInstance = 4 * WaitingRoom.maxRunning
        // Parking saves memory in a flash sale, but costs system calls for every request.
        gateway.parkingThreshold = 4 * WaitingRoom.maxRunning
        // The limit allows product imports. The gateway streams bodies, and each component has its own limit.
        gateway.maxBodyBytes = ImportSettings.maxFileBytes
        gateway.bodyTimeout = .seconds(8)
        // Every change here needs a token or a password, and OAuth clients may post to the login form.
        (gateway.allowedHosts, gateway.allowedOrigins) = (["*"], ["*"])
        let origins: [String] = variables.list("APUS_CORS_ORIGINS")
        guard !origins.isEmpty else { return }
        do {
            // Credentials are not allowed: the API takes tokens in a header, and other origins must not read the pages.
            gateway.cors = try CORSPolicy(
                origins: origins, methods: ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"],
                headers: ["Authorization", "Content-Type", "If-Match", IdempotencyKey.headerName],
                exposedHeaders: ["ETag", "Location", "Retry-After"])
        } catch {
            throw AppError.invalid("APUS_CORS_ORIGINS: \(error.message)")
        }
    }
}

extension GatewayRoute {
    static let shop: [GatewayRoute] = [
        GatewayRoute(.exact("/sale"), to: Dashboard.name),
        GatewayRoute(.prefix("/store"), to: Dashboard.name),
        GatewayRoute(.prefix("/merchant"), to: Dashboard.name),
        GatewayRoute(.prefix("/admin/products"), to: Inventory.name),
        GatewayRoute(.prefix("/admin/orders"), to: Orders.name),
        GatewayRoute(.exact("/admin/orders.csv"), to: Orders.name),
        GatewayRoute(.prefix("/users"), to: Users.name),
        GatewayRoute(.prefix("/auth"), to: Auth.name),
        GatewayRoute(.exact("/.well-known/jwks.json"), to: Auth.name),
        GatewayRoute(.prefix("/oauth"), to: Auth.name),
        GatewayRoute(.exact(AuthorizationServer.Path.metadata), to: Auth.name),
        GatewayRoute(.prefix("/products"), to: Inventory.name),
        GatewayRoute(.prefix("/cart"), to: Carts.name, honoursIdempotencyKey: true).byBuyer,
        GatewayRoute(.exact("/orders"), to: Orders.name, methods: ["POST"], honoursIdempotencyKey: true).byBuyer,
        GatewayRoute(.prefix("/orders"), to: Orders.name).byBuyer,
        GatewayRoute(.exact(LocalSite.path), to: Orders.name),
        // Besides the first page, this takes all unknown paths, for which the gateway itself has no page.
        GatewayRoute(.prefix("/"), to: Dashboard.name),
    ]

    private var byBuyer: GatewayRoute {
        var route: GatewayRoute = self
        route.partitionKey = .tokenSubject
        return route
    }
}
