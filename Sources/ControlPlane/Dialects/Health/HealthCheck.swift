import ApusCoordination

struct HealthCheck: Hashable, Codable, Sendable {
    enum Kind: Hashable, Codable, Sendable {
        /// The instance sends heartbeats, and is critical after this time without one.
        case ttl(Duration)
        /// The server calls the instance.
        case probe(HealthProbe)
        /// The status stays as it was set.
        case manual
    }

    static let maximumOutputBytes = 4096

    /// Unique within the instance.
    var id: String
    var kind: Kind
    var status: InstanceHealth
    /// The instance is deregistered once the check has been critical for this long; nil for never.
    var removeAfter: Duration?
    /// The reason for the status.
    var output = ""
    var name: String?
    var notes: String?

    init(id: String, _ kind: Kind, status: InstanceHealth, removeAfter: Duration? = nil) {
        self.id = id
        self.kind = kind
        self.status = status
        self.removeAfter = removeAfter
    }

    var ttl: Duration? {
        if case .ttl(let ttl) = kind { ttl } else { nil }
    }

    static func shortened(_ output: String) -> String {
        String(decoding: output.utf8.prefix(maximumOutputBytes), as: UTF8.self)
    }
}
