import ApusPrimitives
import ApusPromQL

extension AlertService {
    /// Replaces the rules. A rule that keeps its group and name keeps its alerts; the alerts of any other are resolved.
    package func replace(rules: RuleSet) async {
        let stale: [Series] = state.withLock { $0.replace(rules: rules, at: Self.now) }
        await store(stale, of: "removed rules")
    }

    /// Replaces the routes, receivers and templates. Receivers do not get the same notifications again.
    package func replace(routing: AlertRouting) {
        routing.logWarnings(to: logger)
        state.withLock { $0.replace(routing: routing, at: Self.now) }
    }
}
