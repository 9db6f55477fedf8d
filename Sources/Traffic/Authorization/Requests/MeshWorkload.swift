/// A service as policies select it.
public struct MeshWorkload: Hashable, Sendable {
    /// Policies of this namespace apply in every namespace.
    public static let rootNamespace = "istio-system"
    /// In a policy it stands for the trust domain of the workload, whatever that is called.
    public static let defaultTrustDomain = "cluster.local"

    /// For logs and reports.
    public var name: String
    public var namespace: String
    public var account: String
    public var labels: [String: String]

    /// - Parameters:
    ///   - account: the service account; nil is `name`.
    ///   - labels: `app` is `name` unless they have it.
    public init(name: String, namespace: String = "default", account: String? = nil, labels: [String: String] = [:]) {
        (self.name, self.namespace, self.account) = (name, namespace, account ?? name)
        self.labels = labels.merging(["app": name]) { given, _ in given }
    }
}
