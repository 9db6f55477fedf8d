import ApusCoordination
import ApusPrimitives
import ApusResilience
import Logging
import ServiceLifecycle

/// Applies the config center's settings to the resilience policies of this process, at run time.
///
/// Each policy has one setting in the namespace `resilience`, under its name: JSON with the parts that replace the built-in
/// ones, empty by default. An invalid setting is logged and changes nothing. Calls in flight finish under the old settings,
/// and the policies keep their state (windows, tokens, limits).
final class LivePolicies: Service {
    static let namespace = "resilience"

    private struct Seat {
        /// All of one name: each instance of a service has its own for what comes in.
        var policies: [Policy] = []
        /// The setting that was looked at last, valid or not.
        var text = ""
        /// The last valid one.
        var accepted = ""
    }

    /// How one is set, without more of it than this needs.
    private struct Policy {
        /// The settings that change it, one after the other.
        let names: [String]
        let builtIn: ResiliencePolicy.Configuration
        let update: @Sendable (ResiliencePolicy.Configuration) -> Void
    }

    let center: ConfigCenter
    private let seats = Locked<[String: Seat]>([:])
    private let logger: Logger

    /// - Parameter names: every policy that there can be.
    init(store: any CoordinationStore, names: [String], time: TimeSource = .continuous, logger: Logger) {
        let defaults = Dictionary(names.map { ($0, SettingValue.string("")) }, uniquingKeysWith: { first, _ in first })
        center = ConfigCenter(store: store, namespace: Self.namespace, defaults: defaults, time: time, logger: logger)
        self.logger = logger
    }

    /// Takes care of a policy from now on. It is as built until the store was read.
    func add(_ policy: ResiliencePolicy, as name: String) {
        add(name, builtIn: policy.configuration) { policy.update($0) }
    }

    /// The same for whatever else is set like a policy.
    ///
    /// - Parameter shared: a setting that applies before its own.
    func add(
        _ name: String, over shared: String? = nil, builtIn: ResiliencePolicy.Configuration,
        update: @escaping @Sendable (ResiliencePolicy.Configuration) -> Void
    ) {
        let policy = Policy(names: [shared, name].compactMap(\.self), builtIn: builtIn, update: update)
        for name in policy.names {
            seats.withLock { seats in
                seats[name, default: Seat()].policies.append(policy)
                // So that the new one is told what the others know.
                seats[name]?.text = ""
            }
            apply(name)
        }
    }

    /// Why a setting is invalid; nil when it is valid.
    func flaw(of text: String, for name: String) -> String? {
        let builtIn = seats.withLock { $0[name]?.policies.first?.builtIn } ?? .standard
        do throws(PolicyFlaw) {
            _ = try builtIn.changed(by: text)
            return nil
        } catch {
            return error.description
        }
    }

    /// Follows the config center until graceful shutdown or cancellation.
    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            await withDiscardingTaskGroup { group in
                group.addTask { try? await self.center.run() }
                for await _ in center.changes() {
                    for entry in center.entries { apply(entry.key) }
                }
                group.cancelAll()
            }
        }
    }

    private func apply(_ name: String) {
        // Under the lock as a whole: the later setting must not be overtaken by the one before.
        let outcome = seats.withLock { seats -> (text: String, flaw: PolicyFlaw?)? in
            guard case .string(let text) = center.value(for: name), let seat = seats[name], seat.text != text else {
                return nil
            }
            seats[name]?.text = text
            do throws(PolicyFlaw) {
                for policy in seat.policies {
                    var changed = policy.builtIn
                    for layer in policy.names {
                        changed = try changed.changed(by: layer == name ? text : seats[layer]?.accepted ?? "")
                    }
                    policy.update(changed)
                }
                seats[name]?.accepted = text
                return (text, nil)
            } catch {
                return (text, error)
            }
        }
        guard let outcome else { return }
        var metadata: Logger.Metadata = ["policy": "\(name)", "setting": "\(outcome.text.prefix(1000))"]
        if let flaw = outcome.flaw {
            metadata["reason"] = "\(flaw)"
            logger.error(
                "invalid setting of a resilience policy; the policy is unchanged", metadata: metadata)
        } else {
            logger.notice("resilience policy changed", metadata: metadata)
        }
    }
}
