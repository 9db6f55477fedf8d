/// A request from a `SupervisorClient`: one line of JSON on its own connection.
struct ControlRequest: Codable {
    enum Call: Codable {
        case services
        case scale(service: String, replicas: Int)
        case stop(service: String)
        case start(service: String)
        case restartService(String)
        case restartInstance(String, force: Bool)
        case rollBack(service: String, from: String, to: String)
        case faults
        /// The fault ends after `duration`, at the client's next line (which gets a response), or on disconnect.
        case inject(ChaosFault, instances: [String], duration: Duration, seed: UInt64)
    }

    static let currentVersion = 1

    var version = currentVersion
    let call: Call
}

struct ControlReply: Codable {
    var services: [DeployedService]?
    var faults: [ActiveFault]?
    var error: DeploymentError?
}
