import ApusTraffic
import NIOCore

/// The size and time limits of one route. A limit that is set overrides the `GatewaySettings` limit of the same name.
public struct RouteLimits: Hashable, Sendable {
    /// A timeout that does not expire in practice: ten years.
    package static let unlimitedTime: Duration = .seconds(10 * 365 * 86_400)

    /// The maximum size of a request body in bytes; a larger one gets 413. `Int.max` means no limit, and 0 rejects
    /// every body.
    public var maxBodyBytes: Int?
    /// How long a client may pause while it sends a request body before it gets 408.
    public var bodyTimeout: Duration?
    /// The longest time for which a response that has begun may make no progress.
    public var stallTimeout: Duration?
    /// How long an upgraded connection, a tunnel or a gRPC call may be idle in both directions.
    public var streamIdleTimeout: Duration?

    public init() {}

    struct Resolved {
        var maxBodyBytes: Int
        let body: TimeAmount
        let stall: TimeAmount
        let streamIdle: TimeAmount
    }

    func resolved(with settings: GatewaySettings) -> Resolved {
        Resolved(
            maxBodyBytes: maxBodyBytes ?? settings.maxBodyBytes, body: TimeAmount(bodyTimeout ?? settings.bodyTimeout),
            stall: TimeAmount(stallTimeout ?? settings.stallTimeout),
            streamIdle: TimeAmount(streamIdleTimeout ?? settings.streamIdleTimeout))
    }

    /// A description of the limits that are set, for the output of `RequestExplainer`; nil if none is set.
    var summary: String? {
        var parts: [String] = maxBodyBytes.map { ["maxBodyBytes " + ($0 == .max ? "unlimited" : "\($0)")] } ?? []
        let times: [(String, Duration?)] = [
            ("bodyTimeout", bodyTimeout), ("stallTimeout", stallTimeout), ("streamIdleTimeout", streamIdleTimeout),
        ]
        for case (let name, let time?) in times {
            parts.append("\(name) \(time >= Self.unlimitedTime ? "unlimited" : time.brief)")
        }
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }
}
