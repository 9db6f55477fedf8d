import ApusPrimitives
import ApusSiteHealth
import Logging

/// Controls and logs the use of the legacy handshake, which older releases used instead of TLS between sites.
final class LegacyHandshake: Sendable {
    private struct State {
        /// The endpoints whose latest connection from this process used the legacy handshake.
        var callees = Set<SiteEndpointID>()
        var callers = 0
        var hasLoggedRejection = false
    }

    private static let turnOff = "set `legacyHandshake: false` in the site file once all sites are upgraded"
    private static let turnOn = "if it runs an earlier release, set `legacyHandshake: true` in the site file"

    let isOn: Bool
    private let logger: Logger?
    private let state = Locked(State())

    init(_ map: SiteMap, logger: Logger?) {
        isOn = map.legacyHandshake ?? map.key.predatesTLS
        self.logger = logger
    }

    var status: LegacyHandshakeStatus {
        state.withLock {
            LegacyHandshakeStatus(isOn: isOn, callees: Set($0.callees.map(\.site)).sorted(), callers: $0.callers)
        }
    }

    func warnIfOn() {
        if isOn { logger?.warning("the legacy handshake between sites is on; \(Self.turnOff)") }
    }

    /// Connects with the legacy handshake. Called after a TLS attempt has shown that the endpoint does not speak TLS.
    ///
    /// - Throws: `LinkFailure`, `CancellationError`.
    func connect(to endpoint: SiteEndpointID, at address: SiteAddress, key: SiteKey) async throws -> any LinkTransport {
        guard isOn else { throw LinkFailure.notSent("does not speak TLS; \(Self.turnOn)", at: address) }
        let transport = try await LegacyTransport.connect(to: endpoint.site, at: address, key: key)
        if state.withLock({ $0.callees.insert(endpoint).inserted }) {
            logger?.warning(
                "the site \(endpoint.site) runs an earlier release, and is called with the legacy handshake")
        }
        return transport
    }

    func noteTLS(of endpoint: SiteEndpointID) {
        if state.withLock({ $0.callees.remove(endpoint) }) != nil {
            logger?.info("the site \(endpoint.site) now speaks TLS")
        }
    }

    func callerAuthenticated(from source: String) {
        guard state.withLock({ exchange(&$0.callers, with: $0.callers + 1) }) == 0 else { return }
        logger?.warning("a caller uses the legacy handshake", metadata: ["address": "\(source)"])
    }

    func callerLeft() { state.withLock { $0.callers -= 1 } }

    /// Logs that a caller without TLS was rejected. It logs only once, because any client could flood the log.
    func callerRejected(from source: String) {
        guard state.withLock({ !exchange(&$0.hasLoggedRejection, with: true) }) else { return }
        logger?.warning("rejected a caller without TLS; \(Self.turnOn)", metadata: ["address": "\(source)"])
    }

    static func warnings(of site: String, _ status: LegacyHandshakeStatus?) -> [String] {
        guard let status else { return ["\(site) runs an earlier release, which has only the legacy handshake"] }
        var warnings = status.isOn ? ["\(site) has the legacy handshake on; \(turnOff)"] : []
        warnings += status.callees.map { "\(site) calls \($0) with the legacy handshake" }
        if status.callers > 0 { warnings.append("\(status.callers) connections to \(site) use the legacy handshake") }
        return warnings
    }
}

struct LegacyHandshakeStatus: Sendable, Codable {
    var isOn: Bool
    /// The sites that have at least one endpoint to which this process connects with the legacy handshake.
    var callees: [String]
    /// The number of authenticated incoming connections that use the legacy handshake.
    var callers: Int
}
