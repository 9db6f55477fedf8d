public import ApusCoordination
import ApusPrimitives
import Foundation
public import ServiceLifecycle

/// Applies the config center's settings to the resilience policies of this process, at run time.
///
/// Each policy has one setting in the namespace `resilience`, under its name: JSON with the parts that replace the built-in
/// ones, empty by default. An invalid setting is logged and changes nothing. Calls in flight finish under the old settings,
/// and the policies keep their state (windows, tokens, limits).
public final class LivePolicies: Service {
    /// The namespace of the settings.
    public static let namespace: String = "resilience"

    private struct Entry {
        /// The policies of this name, such as one for each instance.
        var policies: [Policy] = []
        /// The setting that was read last, valid or not.
        var text: String = ""
        /// The last valid one.
        var accepted: String = ""
    }

    private struct Policy {
        /// The settings that change it, one after the other.
        let names: [String]
        let builtIn: ResiliencePolicy.Configuration
        let update: @Sendable (ResiliencePolicy.Configuration) -> Void
    }

    /// The settings, which `run` keeps up to date.
    public let center: ConfigCenter
    private let entries: Locked<[String: Entry]> = Locked([:])
    private let logger: Logger

    /// Creates the service. `names` must list all policies that will be added.
    public init(store: any CoordinationStore, names: [String], time: TimeSource = .continuous, logger: Logger) {
        let defaults = Dictionary(names.map { ($0, SettingValue.string("")) }, uniquingKeysWith: { first, _ in first })
        center = ConfigCenter(store: store, namespace: Self.namespace, defaults: defaults, time: time, logger: logger)
        self.logger = logger
    }

    /// Updates a policy from now on. It keeps its configuration until the store has been read.
    public func add(_ policy: ResiliencePolicy, as name: String) {
        add(name, builtIn: policy.configuration) { policy.update($0) }
    }

    /// Calls `update` with each new configuration. It runs under a lock, and must not call this object.
    ///
    /// - Parameter shared: a setting that applies before its own.
    public func add(
        _ name: String, over shared: String? = nil, builtIn: ResiliencePolicy.Configuration,
        update: @escaping @Sendable (ResiliencePolicy.Configuration) -> Void
    ) {
        let policy = Policy(names: [shared, name].compactMap(\.self), builtIn: builtIn, update: update)
        for name in policy.names {
            entries.withLock { entries in
                entries[name, default: Entry()].policies.append(policy)
                // This applies the current setting to the new policy too.
                entries[name]?.text = ""
            }
            apply(name)
        }
    }

    /// Returns why a setting is invalid, or nil if it is valid.
    public func validationError(of text: String, for name: String) -> String? {
        let builtIn = entries.withLock { $0[name]?.policies.first?.builtIn } ?? .standard
        do throws(AppError) {
            _ = try builtIn.changed(by: text)
            return nil
        } catch {
            return error.description
        }
    }

    /// Follows the config center until graceful shutdown or cancellation.
    public func run() async throws {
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
        // The lock keeps an earlier setting from overwriting a later one.
        let outcome = entries.withLock { entries -> (text: String, error: AppError?)? in
            guard case .string(let text) = center.value(for: name), let entry = entries[name], entry.text != text else {
                return nil
            }
            entries[name]?.text = text
            do throws(AppError) {
                for policy in entry.policies {
                    var changed = policy.builtIn
                    for layer in policy.names {
                        changed = try changed.changed(by: layer == name ? text : entries[layer]?.accepted ?? "")
                    }
                    policy.update(changed)
                }
                entries[name]?.accepted = text
                return (text, nil)
            } catch {
                return (text, error)
            }
        }
        guard let outcome else { return }
        var metadata: Logger.Metadata = ["policy": "\(name)", "setting": "\(outcome.text.prefix(1000))"]
        if let error = outcome.error {
            metadata["reason"] = "\(error)"
            logger.error("invalid setting of a resilience policy; the policy is unchanged", metadata: metadata)
        } else {
            logger.notice("resilience policy changed", metadata: metadata)
        }
    }
}

extension ResiliencePolicy.Configuration {
    /// Returns the configuration with the parts in `json` replaced: `{"breaker": {"openMilliseconds": 500}}` leaves all
    /// but the breaker as it is. An empty text replaces nothing.
    fileprivate func changed(by json: String) throws(AppError) -> Self {
        guard json.contains(where: { !$0.isWhitespace }) else { return self }
        do {
            var parts = try JSONCoding.decode([String: JSONValue].self, from: JSONCoding.encode(self))
            parts.merge(try JSONCoding.decode([String: JSONValue].self, from: Array(json.utf8))) { $1 }
            return try JSONDecoder().decode(Self.self, from: Data(JSONCoding.encode(parts)))
        } catch DecodingError.dataCorrupted(let context) {
            throw AppError(context.debugDescription)
        } catch let problem as Problem {
            throw AppError(problem.detail ?? problem.title)
        } catch {
            throw AppError("\(error)")
        }
    }
}
