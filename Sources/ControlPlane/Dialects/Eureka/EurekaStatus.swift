import ApusCoordination
import ApusJSON

enum EurekaStatus: String, CaseIterable, Sendable {
    case up = "UP"
    case down = "DOWN"
    case starting = "STARTING"
    case outOfService = "OUT_OF_SERVICE"
    case unknown = "UNKNOWN"

    init(parsing text: String) throws {
        guard let status = Self(rawValue: text.uppercased()) else {
            throw Problem.badRequest(
                "The status must be one of \(Self.allCases.map(\.rawValue).joined(separator: ", ")), not \"\(text)\".")
        }
        self = status
    }

    init?(stored value: JSONValue) {
        self.init(rawValue: value.stringValue ?? "")
    }

    /// Out of service means draining, not unhealthy.
    var health: InstanceHealth { self == .up || self == .outOfService ? .passing : .critical }
}
