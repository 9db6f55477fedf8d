import ApusAuthorization

/// What one running instance of a workload tells the control plane.
struct WorkloadReport: Codable, Hashable, Sendable {
    struct ClearCaller: Codable, Hashable, Sendable {
        /// Nil for all who found no room in the report.
        var address: String?
        /// Nil as `address`.
        var port: Int?
        var calls: Int
        /// Of its last call, before the report was made.
        var secondsAgo: Int64
        var wasRefused: Bool
    }

    /// An `AuthorizationPolicy` in force.
    struct Policy: Codable, Hashable, Sendable {
        /// `MeshDocument.version`.
        var version: String
        /// The rules that have decided no request.
        var unmatched: [Int]
    }

    /// Seconds since 1970.
    struct Certificate: Codable, Hashable, Sendable {
        var receivedAt: Int64
        var expiresAt: Int64
    }

    var name: String
    var namespace: String
    var labels: [String: String]
    var followsStore: Bool
    /// Seconds since 1970.
    var madeAt: Int64 = 0
    /// The revision of the last question that it had seen.
    var answers: Int64 = 0
    var hasStopped = false
    var certificate: Certificate?
    /// Why its newest policies are refused.
    var problem: String?
    var clearCallers: [ClearCaller] = []
    var policies: [Policy] = []

    var workload: MeshWorkload { MeshWorkload(name: name, namespace: namespace, labels: labels) }
    var title: String { "\(namespace)/\(name)" }
}
