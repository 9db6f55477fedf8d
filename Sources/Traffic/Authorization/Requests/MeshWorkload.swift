/// The attributes by which policies select a service.
public struct MeshWorkload: Hashable, Sendable {
    /// Policies of this namespace apply in every namespace.
    package static let rootNamespace = "istio-system"
    /// The name that policies use as an alias for the workload's actual trust domain.
    package static let defaultTrustDomain = "cluster.local"

    /// The name that logs and reports show.
    public var name: String
    public var namespace: String
    public var account: String
    public var labels: [String: String]

    /// - Parameters:
    ///   - account: the service account; defaults to `name`.
    ///   - labels: the workload's labels; `app` defaults to `name`.
    public init(name: String, namespace: String = "default", account: String? = nil, labels: [String: String] = [:]) {
        (self.name, self.namespace, self.account) = (name, namespace, account ?? name)
        self.labels = labels.merging(["app": name]) { given, _ in given }
    }
}
