public import ApusTraffic

@_exported public import struct ApusAuthorization.ExternalCheck

/// A service that decides whether a request may pass, such as oauth2-proxy, Authelia or Open Policy Agent.
///
/// ```swift
/// var check = ExternalCheck(.forwardAuth(path: "/verify"))
/// check.upstreamHeaders = ["x-user"]
/// access.external = [ExternalAuthorization(service: "auth", check: check)]
/// ```
public struct ExternalAuthorization: Hashable, Sendable {
    /// The settings of the check. For invalid values, the gateway throws `GatewayError` when it starts or is updated.
    public var check: ExternalCheck
    /// The authorization service; nil if the configuration has an invalid reference to it. With nil, requests are
    /// handled as if the service were unreachable.
    let cluster: UpstreamCluster?

    /// - Parameters:
    ///   - service: the name under which the instances of the authorization service are registered.
    ///   - tls: the TLS settings for connections to those instances; nil uses plaintext.
    public init(service: String, tls: UpstreamTLS? = nil, check: ExternalCheck) {
        var cluster = UpstreamCluster(name: service, source: .registry(service: service, labels: [:]))
        cluster.tls = tls
        self.init(cluster, check: check)
    }

    package init(_ cluster: UpstreamCluster?, check: ExternalCheck) {
        self.cluster = cluster
        self.check = check
    }

    var summary: String {
        "authorized by \(cluster?.name ?? "a missing service")\(check.failsOpen ? ", unless that fails" : "")"
    }
}
