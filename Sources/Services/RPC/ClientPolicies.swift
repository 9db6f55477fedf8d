import ApusResilience
import Logging

/// The policies of a client, one for each service.
struct ClientPolicies {
    /// Services beyond so many share one more policy, so that somebody who invents names does not fill the memory.
    static let maxServices = 1_024

    private var configuration: ResiliencePolicy.Configuration
    private var callees: [String: Callee] = [:]
    private var others: Callee?

    init(_ configuration: ResiliencePolicy.Configuration) {
        self.configuration = configuration
    }

    mutating func callee(_ service: String, on time: TimeSource, _ logger: Logger) -> Callee {
        if let callee = callees[service] { return callee }
        let isOther = callees.count >= Self.maxServices
        if isOther, let others { return others }
        let callee = Callee(
            isOther ? "other" : service, policy: isOther ? "other clients" : "\(service) client", configuration,
            isDedicated: false, on: time, logger)
        if isOther { others = callee } else { callees[service] = callee }
        return callee
    }

    /// - Returns: the callees that follow it, to be updated outside of a lock.
    mutating func update(_ configuration: ResiliencePolicy.Configuration) -> [Callee] {
        self.configuration = configuration
        return callees.values.filter { !$0.isDedicated } + (others.map { [$0] } ?? [])
    }

    /// - Returns: the callee if it had settings of its own already, to be updated outside of a lock.
    mutating func dedicate(
        _ configuration: ResiliencePolicy.Configuration, to service: String, on time: TimeSource, _ logger: Logger
    ) -> Callee? {
        if let callee = callees[service], callee.isDedicated { return callee }
        callees[service] = Callee(
            service, policy: "\(service) calls", configuration, isDedicated: true, on: time, logger)
        return nil
    }
}
