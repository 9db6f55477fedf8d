public import ApusCoordination
import ApusObservability
import Foundation

/// The resources of the process, for a component that does by itself what `Component` would do for it.
extension ComponentContext {
    /// A client for the private ports of all components. Prefer `peer`: in `App.test` this finds no instance, and a process
    /// without a private port is reached only by `RPCWire.frames`.
    public var client: ServiceClient { AppContext(environment).client }
    /// The registered instances of all processes; none in `App.test`.
    public var directory: ServiceDirectory { client.directory }
    /// The 32 bytes of `Component.hasKey`, which are zeros in `App.test`. Without that, it fails the start.
    public var key: [UInt8] {
        if component?.schema.hasKey == false {
            declare { $0.error = $0.error ?? AppError("\(instance.component) reads `key`, but lacks `hasKey`") }
        }
        return environment.runtime()?.data.key(of: instance.component) ?? Array(repeating: 0, count: 32)
    }
    /// The main database; that of the first partition in all partitions. None in `App.test`.
    public var storedDatabases: [ComponentDatabase] {
        environment.runtime()?.data.databases(of: instance.component) ?? []
    }
    /// The brokers of the application's events; nil in `App.test`.
    public var brokers: (any EventBrokers)? { environment.runtime()?.events }
    /// The policies that an operator can change; nil in tests.
    public var policies: LivePolicies? { environment.runtime()?.policies }
    /// The faults that an operator can inject; nil without `APUS_FAULTS`.
    public var faults: FaultInjector? { environment.runtime()?.faults }

    /// The data directory; nil in `App.test`, and with the store and the broker on PostgreSQL, where a process keeps no files.
    var dataDirectory: URL? {
        environment.runtime().flatMap { $0.settings.usesPostgresEngines ? nil : $0.settings.data.directory }
    }

    /// Returns a policy that reports metrics, and that `apus ctl config set resilience NAME JSON` changes.
    ///
    /// - Parameter name: must be in `Component.policyNames`.
    public func policy(_ name: String, _ configuration: ResiliencePolicy.Configuration) -> ResiliencePolicy {
        let policy = ResiliencePolicy(name, configuration, onEvent: PolicyMetrics(name, logger: logger).record)
        declare("the policy '\(name)'") { $0.policies.append(name) }
        policies?.add(policy, as: name)
        return policy
    }
}
