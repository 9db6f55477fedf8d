import ApusApp
import ApusConsole
import ApusCoordination
import ApusObservability
import ApusResilience
import Logging
import ServiceLifecycle

/// What an operator can change in a shop that runs: settings, policies and, if it was started so, faults.
struct ShopControls: Sendable {
    let settings = OperatorSettings()
    let policies: LivePolicies
    /// Nil in a shop that is not here to be disturbed.
    let faults: FaultDesk?
    private let logger: Logger

    init(store: any CoordinationStore, allowsFaults: Bool, logger: Logger) {
        policies = LivePolicies(store: store, names: ShopPolicies.names, logger: logger)
        faults = allowsFaults ? FaultDesk(store: store, logger: logger) : nil
        self.logger = logger
        settings.add(policies.center) { [policies] key, text in policies.validationError(of: text, for: key) }
        if let faults { settings.add(faults.center) { _, text in FaultDesk.flaw(of: text) } }
    }

    /// What has to run before the services do.
    var services: [any Service] { [policies] + (faults.map { [$0 as any Service] } ?? []) }

    /// A policy that follows the setting of its name.
    func policy(_ name: String, _ configuration: ResiliencePolicy.Configuration) -> ResiliencePolicy {
        let policy = ResiliencePolicy(name, configuration, onEvent: PolicyMetrics(name, logger: logger).record)
        policies.add(policy, as: name)
        return policy
    }
}
