import ApusCoordination

/// A call that the server makes regularly to check an instance.
struct HealthProbe: Hashable, Codable, Sendable {
    enum Target: Hashable, Codable, Sendable {
        /// 2xx passes, 429 is a warning.
        case http(url: String, method: String, headers: [String: [String]], body: String?)
        /// Passes if the connection is accepted.
        case tcp(host: String, port: Int)
        /// Uses `grpc.health.v1`; an empty service stands for the whole server.
        case grpc(address: String, service: String, usesTLS: Bool)
    }

    struct Outcome: Hashable, Sendable {
        let status: InstanceHealth
        let output: String
        /// Whether nothing came back, not even a refused connection, so that the network may be at fault.
        var isSilence = false
    }

    static let shortestInterval = Duration.seconds(1)
    static let maximumRedirects = 10
    static let longestTimeout = Duration.seconds(60)

    var target: Target
    var interval: Duration
    var timeout = Duration.seconds(10)
    var verifiesCertificate = true
    /// The consecutive results that are needed to change the status.
    var failuresBeforeCritical = 1
    var successesBeforePassing = 1

    init(_ target: Target, interval: Duration) {
        self.target = target
        self.interval = interval
    }
}
