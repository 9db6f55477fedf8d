import ApusConsole
import ApusCoordination
import ApusDeployment
import ApusHealing
import ApusKV
import ApusPrimitives
import Foundation

struct StepRunner: Sendable {
    let deployment: (any Deployment)?
    let registry: any CoordinationStore
    let changeManager: ChangeManager

    func run(_ step: HealingStep, reason: String) async throws {
        switch step {
        case .restart(let instance, let force): try await requiredDeployment.restart(instance: instance, force: force)
        case .route(let place, let isOn):
            for registration in [place, place.publicPort] { try await route(registration, isOn: isOn) }
        case .scale(let service, let from, let to):
            guard try await requiredDeployment.service(service).replicas == from else { return }
            try await requiredDeployment.scale(service, to: to)
        case .rollBack(let handle):
            guard let deploy = deploy(handle) else {
                return try await changeManager.takeBack(origin(handle), reason: reason)
            }
            try await requiredDeployment.rollBack(deploy.service, from: deploy.revision, to: deploy.previousRevision)
        case .reapply(let handle):
            guard let deploy = deploy(handle) else {
                return try await changeManager.reapply(origin(handle), reason: reason)
            }
            guard try await requiredDeployment.service(deploy.service).revision == deploy.previousRevision else {
                return
            }
            try await requiredDeployment.rollBack(deploy.service, from: deploy.previousRevision, to: deploy.revision)
        case .set(let setting, let value):
            guard try await replace(nil, by: value, of: setting, reason: reason) else {
                throw HealerError("\(setting) already has a value")
            }
        case .reset(let setting, let value): _ = try await replace(value, by: nil, of: setting, reason: reason)
        }
    }

    private var requiredDeployment: any Deployment {
        get throws {
            guard let deployment else { throw HealerError("this healer has no deployment") }
            return deployment
        }
    }

    private func deploy(_ handle: String) -> DeployTracker.Handle? {
        try? JSONDecoder().decode(DeployTracker.Handle.self, from: Data(handle.utf8))
    }

    private func origin(_ handle: String) throws -> ChangeOrigin {
        try JSONDecoder().decode(ChangeOrigin.self, from: Data(handle.utf8))
    }

    private func replace(_ old: String?, by new: String?, of setting: String, reason: String) async throws -> Bool {
        let parts = setting.split(separator: "/", maxSplits: 1).map(String.init)
        guard parts.count == 2 else { throw HealerError("\(setting) is not application/key") }
        return try await changeManager.replace(
            old, by: new, of: parts[1], in: ConfigScope(application: parts[0]), reason: reason)
    }

    /// Sets or clears `draining` in the registration, keeping its lease and its other fields. `drainedBy` marks the
    /// healer's own drains, so that it never restores an instance that drained itself.
    private func route(_ place: Place, isOn: Bool) async throws {
        let key = ServiceInstance.keyPrefix + Bytes("\(place.service)/\(place.instance ?? "")")
        guard let entry = try await registry.get(key) else { return }
        guard var fields = try JSONSerialization.jsonObject(with: Data(entry.value.array)) as? [String: Any] else {
            throw HealerError("the registration of \(place) is not a JSON object")
        }
        guard isOn ? fields["drainedBy"] != nil : fields["draining"] as? Bool != true else { return }
        fields["draining"] = isOn ? nil : true
        fields["drainedBy"] = isOn ? nil : Healer.author
        let value = try JSONSerialization.data(withJSONObject: fields, options: [.sortedKeys, .withoutEscapingSlashes])
        guard try await registry.compareAndSwap(key, Bytes(value), since: entry.modRevision, lease: entry.lease) != nil
        else { throw HealerError("the registration of \(place) was changed concurrently") }
    }
}
