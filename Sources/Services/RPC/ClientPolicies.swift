import ApusResilience
import Logging

struct ClientPolicies {
    /// The maximum number of per-service policies, which bounds memory. All further services share the `others` policy.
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

    /// Replaces the default configuration, and returns the services that have no dedicated policy. The caller must
    /// apply `configuration` to each returned service, after releasing the lock on `ServiceClient.policies`.
    mutating func update(_ configuration: ResiliencePolicy.Configuration) -> [Callee] {
        self.configuration = configuration
        return callees.values.filter { !$0.isDedicated } + (others.map { [$0] } ?? [])
    }

    /// Gives `service` a dedicated policy, unless it already has one.
    ///
    /// - Returns: the existing dedicated policy, or nil if a new one was created. If a policy is returned, the caller
    ///   must apply `configuration` to it, after releasing the client's lock.
    mutating func dedicate(
        _ configuration: ResiliencePolicy.Configuration, to service: String, on time: TimeSource, _ logger: Logger
    ) -> Callee? {
        if let callee = callees[service], callee.isDedicated { return callee }
        callees[service] = Callee(
            service, policy: "\(service) calls", configuration, isDedicated: true, on: time, logger)
        return nil
    }
}
