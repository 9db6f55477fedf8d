import ApusAuthorization

struct WorkloadReport: Codable, Hashable, Sendable {
    struct ClearCaller: Codable, Hashable, Sendable {
        /// The caller's address; nil in an entry that aggregates the callers beyond the limit.
        var address: String?
        /// The port that was called; nil in the entry that aggregates all ports.
        var port: Int?
        var calls: Int
        /// The age of its last call when the report was made.
        var secondsAgo: Int64
        var wasRefused: Bool
    }

    /// An `AuthorizationPolicy` in force.
    struct Policy: Codable, Hashable, Sendable {
        var version: String
        /// The rules that have decided no request.
        var unmatched: [Int]
    }

    /// The times of the workload's certificate, in seconds since 1970.
    struct Certificate: Codable, Hashable, Sendable {
        var receivedAt: Int64
        var expiresAt: Int64
    }

    var name: String
    var namespace: String
    var labels: [String: String]
    var followsStore: Bool
    /// The time of the report, in seconds since 1970.
    var madeAt: Int64 = 0
    /// The revision of the last `MeshKeys.reportRequest` that the instance had seen.
    var answers: Int64 = 0
    var hasStopped = false
    var certificate: Certificate?
    /// Why its newest policies were rejected.
    var problem: String?
    var clearCallers: [ClearCaller] = []
    var policies: [Policy] = []

    var workload: MeshWorkload { MeshWorkload(name: name, namespace: namespace, labels: labels) }
    var title: String { "\(namespace)/\(name)" }
}
